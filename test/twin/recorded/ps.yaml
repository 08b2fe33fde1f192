digest: 0fa2910332b91e5f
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
  - command: compose stop web && compose ps --services | sort | show
    changes:
      command output text: db worker
      db started containers: null
      web running containers: null
      web started containers: null
      web.1 process user: null
      web.1 variable IMAGE: null
      worker started containers: null
  - command: compose ps --services --status exited | show
    changes:
      command output text: web
  - command: compose ps cache
    changes:
      command exit code: "1"
      command output text: null
