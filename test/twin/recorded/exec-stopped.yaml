digest: 4a3ae27a473b6973
steps:
  - command: compose up -d && compose stop
    changes:
      command exit code: "0"
      web started containers: "1"
  - command: compose exec -T web true
    changes:
      command exit code: "1"
      web started containers: null
