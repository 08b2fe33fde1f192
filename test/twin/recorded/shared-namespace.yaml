digest: aa91655631777fd0
steps:
  - command: compose up -d
    changes:
      command exit code: "0"
      tool running containers: "1"
      tool started containers: "1"
      tool.1 name web: web
      tool.1 process user: 0:0 in /
      tool.1 variable IMAGE: "1"
      web running containers: "1"
      web started containers: "1"
      web.1 name web: web
      web.1 process user: 0:0 in /
      web.1 variable IMAGE: "1"
  - command: VERSION=2 compose up -d
    changes:
      web.1 variable VERSION: "2"
  - command: compose exec -T web wget -qO- localhost:8001 | show
    changes:
      command output text: tool
      tool started containers: null
      tool.1 kept container: yes
      web started containers: null
      web.1 kept container: yes
  - command: VERSION=2 compose run --rm -T tool wget -qO- localhost:8000 | show
    changes:
      command output text: web
      one-off started containers: "1"
  - command: compose stop && VERSION=2 compose run --rm --no-deps tool true
    changes:
      command exit code: "1"
      command output text: null
      one-off started containers: null
      tool running containers: null
      tool.1 kept container: null
      tool.1 name web: null
      tool.1 process user: null
      tool.1 variable IMAGE: null
      web running containers: null
      web.1 kept container: null
      web.1 name web: null
      web.1 process user: null
      web.1 variable IMAGE: null
      web.1 variable VERSION: null
