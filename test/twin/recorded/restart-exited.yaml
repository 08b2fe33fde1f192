digest: 42d55fd9ab106f73
steps:
  - command: compose up -d
    changes:
      command exit code: "0"
      web started containers: "1"
  - command: compose restart
    changes: {}
