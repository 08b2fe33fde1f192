digest: ff0a6003a1904a6e
steps:
  - command: compose up -d
    changes:
      command exit code: "1"
