digest: 0c66b08df0c9f88e
steps:
  - command: compose pull
    changes:
      command exit code: "0"
