digest: 544fde546ac5c3f0
steps:
  - command: compose pull
    changes:
      command exit code: "1"
  - command: compose pull --ignore-pull-failures
    changes:
      command exit code: "0"
