digest: 63d7385c9c1822f4
steps:
  - command: compose up -d
    changes:
      command exit code: "0"
      db running containers: "1"
      db started containers: "1"
      db.1 process user: 0:0 in /
      db.1 variable IMAGE: "1"
      web running containers: "1"
      web started containers: "1"
      web.1 process user: 0:0 in /
      web.1 variable IMAGE: "1"
      worker running containers: "1"
      worker started containers: "1"
      worker.1 process user: 0:0 in /
      worker.1 variable IMAGE: "1"
  - command: compose stop db
    changes:
      db running containers: null
      db started containers: null
      db.1 process user: null
      db.1 variable IMAGE: null
      web started containers: null
      worker started containers: null
  - command: compose stop
    changes:
      web running containers: null
      web.1 process user: null
      web.1 variable IMAGE: null
      worker running containers: null
      worker.1 process user: null
      worker.1 variable IMAGE: null
  - command: compose start web
    changes:
      db running containers: "1"
      db started containers: "1"
      db.1 process user: 0:0 in /
      db.1 variable IMAGE: "1"
      web running containers: "1"
      web started containers: "1"
      web.1 process user: 0:0 in /
      web.1 variable IMAGE: "1"
