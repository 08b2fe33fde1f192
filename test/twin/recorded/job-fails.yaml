digest: 29890a33b3f6359a
steps:
  - command: compose up -d
    changes:
      command exit code: "1"
      job started containers: "1"
