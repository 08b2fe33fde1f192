digest: 85fa99a3664cf5d1
steps:
  - command: compose up -d
    changes:
      command exit code: "1"
