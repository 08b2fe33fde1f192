digest: 8f763992808dc5e9
steps:
  - command: compose up -d
    changes:
      command exit code: "1"
