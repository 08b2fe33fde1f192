digest: a366a5ce83529823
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
  - command: compose stop web worker
    changes:
      db started containers: null
      web running containers: null
      web started containers: null
      web.1 process user: null
      web.1 variable IMAGE: null
      worker running containers: null
      worker started containers: null
      worker.1 process user: null
      worker.1 variable IMAGE: null
  - command: compose start web worker
    changes:
      web running containers: "1"
      web started containers: "1"
      web.1 process user: 0:0 in /
      web.1 variable IMAGE: "1"
      worker running containers: "1"
      worker started containers: "1"
      worker.1 process user: 0:0 in /
      worker.1 variable IMAGE: "1"
