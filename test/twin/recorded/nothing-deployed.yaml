digest: 82a766e5c765081a
steps:
  - command: compose down
    changes:
      command exit code: "0"
  - command: compose stop
    changes: {}
  - command: compose ps
    changes: {}
  - command: compose restart
    changes: {}
  - command: compose logs
    changes: {}
  - command: compose start
    changes:
      command exit code: "1"
