digest: 49adcec5673ba0f5
steps:
  - command: compose config --services | sort | show
    changes:
      command exit code: "0"
      command output text: web
  - command: compose config --images | sort | show
    changes:
      command output text: twin/app:1
  - command: compose config --volumes | sort | show
    changes:
      command output text: data
