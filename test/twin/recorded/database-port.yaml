digest: 5d25eedd5a5054ce
steps:
  - command: compose up -d && curl -s --retry 5 --retry-all-errors --max-time 10 http://$HOST:8124/ | show
    changes:
      command exit code: "0"
      command output text: db
      db running containers: "1"
      db started containers: "1"
      db.1 name db: db
      db.1 process user: 0:0 in /
      db.1 variable IMAGE: "1"
  - command: "{ curl -s --max-time 3 http://$HOST:8123/ || echo closed; } | show"
    changes:
      db started containers: null
      db.1 kept container: yes
