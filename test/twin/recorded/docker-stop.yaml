digest: 93b931d0ca98aa61
steps:
  - command: compose up -d
    changes:
      command exit code: "0"
      db running containers: "1"
      db started containers: "1"
      db.1 name db: db
      db.1 name web: web
      db.1 process user: 0:0 in /
      db.1 variable IMAGE: "1"
      web running containers: "2"
      web started containers: "2"
      web.1 name db: db
      web.1 name web: web
      web.1 process user: 0:0 in /
      web.1 variable IMAGE: "1"
      web.2 name db: db
      web.2 name web: web
      web.2 process user: 0:0 in /
      web.2 variable IMAGE: "1"
  - command: docker -H $API stop $PROJECT-sql $PROJECT-web-2
    changes:
      db running containers: null
      db started containers: null
      db.1 name db: null
      db.1 name web: null
      db.1 process user: null
      db.1 variable IMAGE: null
      web running containers: "1"
      web started containers: null
      web.1 kept container: yes
      web.1 name db: null
      web.2 name db: null
      web.2 name web: null
      web.2 process user: null
      web.2 variable IMAGE: null
  - command: compose ps --services --status exited | show
    changes:
      command output text: db web
  - command: docker -H $API start $PROJECT-sql
    changes:
      command output text: null
      db running containers: "1"
      db started containers: "1"
      db.1 kept container: yes
      db.1 name db: db
      db.1 name web: web
      db.1 process user: 0:0 in /
      db.1 variable IMAGE: "1"
      web.1 name db: db
  - command: compose start
    changes:
      db started containers: null
      web running containers: "2"
      web started containers: "1"
      web.2 kept container: yes
      web.2 name db: db
      web.2 name web: web
      web.2 process user: 0:0 in /
      web.2 variable IMAGE: "1"
  - command: docker -H $API stop $PROJECT-sql
    changes:
      db running containers: null
      db.1 kept container: null
      db.1 name db: null
      db.1 name web: null
      db.1 process user: null
      db.1 variable IMAGE: null
      web started containers: null
      web.1 name db: null
      web.2 name db: null
  - command: compose up -d
    changes:
      db running containers: "1"
      db started containers: "1"
      db.1 kept container: yes
      db.1 name db: db
      db.1 name web: web
      db.1 process user: 0:0 in /
      db.1 variable IMAGE: "1"
      web.1 name db: db
      web.2 name db: db
  - command: docker -H $API restart $PROJECT-sql
    changes: {}
