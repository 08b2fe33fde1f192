digest: ac0138e92d074ff8
steps:
  - command: compose up -d && curl -s --retry 5 --retry-all-errors --max-time 10 http://$HOST:8121/ | show
    changes:
      command exit code: "0"
      command output text: web
      web running containers: "1"
      web started containers: "1"
      web.1 name web: web
      web.1 name worker: worker
      web.1 process user: 0:0 in /
      web.1 variable IMAGE: "1"
      worker running containers: "1"
      worker started containers: "1"
      worker.1 name web: web
      worker.1 name worker: worker
      worker.1 process user: 0:0 in /
      worker.1 variable IMAGE: "1"
  - command: "{ curl -s --max-time 3 http://$HOST:8120/ || echo closed; } | show"
    changes:
      command output text: closed
      web started containers: null
      web.1 kept container: yes
      worker started containers: null
      worker.1 kept container: yes
  - command: "{ curl -s --max-time 3 http://$HOST:8122/ || echo closed; } | show"
    changes: {}
