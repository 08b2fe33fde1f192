digest: 0492957bab8d51ed
steps:
  - command: compose pull
    changes:
      command exit code: "0"
