digest: 64cea047721878e0
steps:
  - command: compose up -d --dry-run
    changes:
      command exit code: "0"
