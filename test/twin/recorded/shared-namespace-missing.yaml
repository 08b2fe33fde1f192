digest: 2d2233ed65195859
steps:
  - command: compose up -d --no-deps tool
    changes:
      command exit code: "1"
