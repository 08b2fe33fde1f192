digest: 10504fb68ea8ae29
steps:
  - command: compose up -d
    changes:
      command exit code: "0"
      web running containers: "1"
      web started containers: "1"
      web.1 name web: web
      web.1 process user: 0:0 in /
      web.1 variable IMAGE: "1"
  - command: compose up -d
    changes:
      web.1 variable A: "1"
