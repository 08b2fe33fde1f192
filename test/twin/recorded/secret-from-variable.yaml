digest: adea4fe3748fee55
steps:
  - command: KEY=1 compose up -d
    changes:
      command exit code: "1"
