digest: 6ccf2049cce15249
steps:
  - command: compose run --rm -T web | show
    changes:
      command exit code: "0"
      command output text: default
      one-off started containers: "1"
  - command: compose run --rm -T web sh -c 'exit 7'
    changes:
      command exit code: "7"
      command output text: null
