digest: 11fd08856e70daa4
steps:
  - command: compose up -d
    changes:
      command exit code: "1"
      db started containers: "1"
