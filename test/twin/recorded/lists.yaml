digest: 5b7aab19d324f643
steps:
  - command: compose ps -q | show
    changes:
      command exit code: "0"
      command output text: ""
  - command: compose up --wait
    changes:
      command output text: null
      db running containers: "1"
      db started containers: "1"
      db.1 file /m/data: directory
      db.1 name db: db
      db.1 name web: web
      db.1 owner /m/data: 0:0 755
      db.1 process user: 0:0 in /
      db.1 source /m/data: volume
      db.1 variable IMAGE: "1"
      db.1 writable /m/data: yes
      web running containers: "1"
      web started containers: "1"
      web.1 file /m/uploads: directory
      web.1 name db: db
      web.1 name web: web
      web.1 owner /m/uploads: 0:0 755
      web.1 process user: 0:0 in /
      web.1 source /m/uploads: volume
      web.1 variable IMAGE: "1"
      web.1 writable /m/uploads: yes
  - command: compose ls --filter "name=^$PROJECT$" | cut -d " " -f 1 | sed "s/$PROJECT//" | sort | show
    changes:
      command output text: NAME
      db started containers: null
      db.1 file /m/data/stored-1-db.1: data
      db.1 kept container: yes
      db.1 owner /m/data/stored-1-db.1: 0:0 644
      db.1 writable /m/data/stored-1-db.1: yes
      web started containers: null
      web.1 file /m/uploads/stored-1-web.1: data
      web.1 kept container: yes
      web.1 owner /m/uploads/stored-1-web.1: 0:0 644
      web.1 writable /m/uploads/stored-1-web.1: yes
  - command: compose images | tail -n +2 | awk '{print $1, $2, $3}' | sed "s/$PROJECT//" | sort | show
    changes:
      command output text: -db-1 twin/app 1 -web-1 twin/app 1
      db.1 file /m/data/stored-2-db.1: data
      db.1 owner /m/data/stored-2-db.1: 0:0 644
      db.1 writable /m/data/stored-2-db.1: yes
      web.1 file /m/uploads/stored-2-web.1: data
      web.1 owner /m/uploads/stored-2-web.1: 0:0 644
      web.1 writable /m/uploads/stored-2-web.1: yes
  - command: compose images -q web | wc -c | show
    changes:
      command output text: "65"
      db.1 file /m/data/stored-3-db.1: data
      db.1 owner /m/data/stored-3-db.1: 0:0 644
      db.1 writable /m/data/stored-3-db.1: yes
      web.1 file /m/uploads/stored-3-web.1: data
      web.1 owner /m/uploads/stored-3-web.1: 0:0 644
      web.1 writable /m/uploads/stored-3-web.1: yes
  - command: compose volumes -q | sed "s/$PROJECT//" | sort | show
    changes:
      command output text: _data _uploads
      db.1 file /m/data/stored-4-db.1: data
      db.1 owner /m/data/stored-4-db.1: 0:0 644
      db.1 writable /m/data/stored-4-db.1: yes
      web.1 file /m/uploads/stored-4-web.1: data
      web.1 owner /m/uploads/stored-4-web.1: 0:0 644
      web.1 writable /m/uploads/stored-4-web.1: yes
  - command: compose volumes -q db | sed "s/$PROJECT//" | sort | show
    changes:
      command output text: _data
      db.1 file /m/data/stored-5-db.1: data
      db.1 owner /m/data/stored-5-db.1: 0:0 644
      db.1 writable /m/data/stored-5-db.1: yes
      web.1 file /m/uploads/stored-5-web.1: data
      web.1 owner /m/uploads/stored-5-web.1: 0:0 644
      web.1 writable /m/uploads/stored-5-web.1: yes
  - command: compose port web 8000 | show
    changes:
      command output text: 0.0.0.0:18431
      db.1 file /m/data/stored-6-db.1: data
      db.1 owner /m/data/stored-6-db.1: 0:0 644
      db.1 writable /m/data/stored-6-db.1: yes
      web.1 file /m/uploads/stored-6-web.1: data
      web.1 owner /m/uploads/stored-6-web.1: 0:0 644
      web.1 writable /m/uploads/stored-6-web.1: yes
  - command: compose port --protocol udp web 53 | show
    changes:
      command output text: 127.0.0.1:18432
      db.1 file /m/data/stored-7-db.1: data
      db.1 owner /m/data/stored-7-db.1: 0:0 644
      db.1 writable /m/data/stored-7-db.1: yes
      web.1 file /m/uploads/stored-7-web.1: data
      web.1 owner /m/uploads/stored-7-web.1: 0:0 644
      web.1 writable /m/uploads/stored-7-web.1: yes
  - command: compose port db 8000
    changes:
      command exit code: "1"
      command output text: null
      db.1 file /m/data/stored-8-db.1: data
      db.1 owner /m/data/stored-8-db.1: 0:0 644
      db.1 writable /m/data/stored-8-db.1: yes
      web.1 file /m/uploads/stored-8-web.1: data
      web.1 owner /m/uploads/stored-8-web.1: 0:0 644
      web.1 writable /m/uploads/stored-8-web.1: yes
  - command: compose ps --format '{{.Service}} {{.State}} {{.Health}} {{.ExitCode}}' | sort | show
    changes:
      command exit code: "0"
      command output text: db running  0 web running healthy 0
      db.1 file /m/data/stored-9-db.1: data
      db.1 owner /m/data/stored-9-db.1: 0:0 644
      db.1 writable /m/data/stored-9-db.1: yes
      web.1 file /m/uploads/stored-9-web.1: data
      web.1 owner /m/uploads/stored-9-web.1: 0:0 644
      web.1 writable /m/uploads/stored-9-web.1: yes
  - command: compose ps web --format json | grep -o '"Health":"[a-z]*"' | show
    changes:
      command output text: '"Health":"healthy"'
      db.1 file /m/data/stored-10-db.1: data
      db.1 owner /m/data/stored-10-db.1: 0:0 644
      db.1 writable /m/data/stored-10-db.1: yes
      web.1 file /m/uploads/stored-10-web.1: data
      web.1 owner /m/uploads/stored-10-web.1: 0:0 644
      web.1 writable /m/uploads/stored-10-web.1: yes
  - command: until docker -H $API inspect -f '{{.State.Health.Status}}' $(compose ps -q web) | grep -x healthy; do sleep 0.2; done
    changes:
      command output text: null
      db.1 file /m/data/stored-11-db.1: data
      db.1 owner /m/data/stored-11-db.1: 0:0 644
      db.1 writable /m/data/stored-11-db.1: yes
      web.1 file /m/uploads/stored-11-web.1: data
      web.1 owner /m/uploads/stored-11-web.1: 0:0 644
      web.1 writable /m/uploads/stored-11-web.1: yes
  - command: compose stop && compose ps -q | show
    changes:
      command output text: ""
      db running containers: null
      db.1 file /m/data: null
      db.1 file /m/data/stored-1-db.1: null
      db.1 file /m/data/stored-10-db.1: null
      db.1 file /m/data/stored-11-db.1: null
      db.1 file /m/data/stored-2-db.1: null
      db.1 file /m/data/stored-3-db.1: null
      db.1 file /m/data/stored-4-db.1: null
      db.1 file /m/data/stored-5-db.1: null
      db.1 file /m/data/stored-6-db.1: null
      db.1 file /m/data/stored-7-db.1: null
      db.1 file /m/data/stored-8-db.1: null
      db.1 file /m/data/stored-9-db.1: null
      db.1 kept container: null
      db.1 name db: null
      db.1 name web: null
      db.1 owner /m/data: null
      db.1 owner /m/data/stored-1-db.1: null
      db.1 owner /m/data/stored-10-db.1: null
      db.1 owner /m/data/stored-11-db.1: null
      db.1 owner /m/data/stored-2-db.1: null
      db.1 owner /m/data/stored-3-db.1: null
      db.1 owner /m/data/stored-4-db.1: null
      db.1 owner /m/data/stored-5-db.1: null
      db.1 owner /m/data/stored-6-db.1: null
      db.1 owner /m/data/stored-7-db.1: null
      db.1 owner /m/data/stored-8-db.1: null
      db.1 owner /m/data/stored-9-db.1: null
      db.1 process user: null
      db.1 source /m/data: null
      db.1 variable IMAGE: null
      db.1 writable /m/data: null
      db.1 writable /m/data/stored-1-db.1: null
      db.1 writable /m/data/stored-10-db.1: null
      db.1 writable /m/data/stored-11-db.1: null
      db.1 writable /m/data/stored-2-db.1: null
      db.1 writable /m/data/stored-3-db.1: null
      db.1 writable /m/data/stored-4-db.1: null
      db.1 writable /m/data/stored-5-db.1: null
      db.1 writable /m/data/stored-6-db.1: null
      db.1 writable /m/data/stored-7-db.1: null
      db.1 writable /m/data/stored-8-db.1: null
      db.1 writable /m/data/stored-9-db.1: null
      web running containers: null
      web.1 file /m/uploads: null
      web.1 file /m/uploads/stored-1-web.1: null
      web.1 file /m/uploads/stored-10-web.1: null
      web.1 file /m/uploads/stored-11-web.1: null
      web.1 file /m/uploads/stored-2-web.1: null
      web.1 file /m/uploads/stored-3-web.1: null
      web.1 file /m/uploads/stored-4-web.1: null
      web.1 file /m/uploads/stored-5-web.1: null
      web.1 file /m/uploads/stored-6-web.1: null
      web.1 file /m/uploads/stored-7-web.1: null
      web.1 file /m/uploads/stored-8-web.1: null
      web.1 file /m/uploads/stored-9-web.1: null
      web.1 kept container: null
      web.1 name db: null
      web.1 name web: null
      web.1 owner /m/uploads: null
      web.1 owner /m/uploads/stored-1-web.1: null
      web.1 owner /m/uploads/stored-10-web.1: null
      web.1 owner /m/uploads/stored-11-web.1: null
      web.1 owner /m/uploads/stored-2-web.1: null
      web.1 owner /m/uploads/stored-3-web.1: null
      web.1 owner /m/uploads/stored-4-web.1: null
      web.1 owner /m/uploads/stored-5-web.1: null
      web.1 owner /m/uploads/stored-6-web.1: null
      web.1 owner /m/uploads/stored-7-web.1: null
      web.1 owner /m/uploads/stored-8-web.1: null
      web.1 owner /m/uploads/stored-9-web.1: null
      web.1 process user: null
      web.1 source /m/uploads: null
      web.1 variable IMAGE: null
      web.1 writable /m/uploads: null
      web.1 writable /m/uploads/stored-1-web.1: null
      web.1 writable /m/uploads/stored-10-web.1: null
      web.1 writable /m/uploads/stored-11-web.1: null
      web.1 writable /m/uploads/stored-2-web.1: null
      web.1 writable /m/uploads/stored-3-web.1: null
      web.1 writable /m/uploads/stored-4-web.1: null
      web.1 writable /m/uploads/stored-5-web.1: null
      web.1 writable /m/uploads/stored-6-web.1: null
      web.1 writable /m/uploads/stored-7-web.1: null
      web.1 writable /m/uploads/stored-8-web.1: null
      web.1 writable /m/uploads/stored-9-web.1: null
  - command: compose ps -aq | awk '{print length}' | show
    changes:
      command output text: 64 64
  - command: compose ls -q --filter "name=^$PROJECT$" | sed "s/$PROJECT//" | sort | show
    changes:
      command output text: ""
  - command: compose ls -aq --filter "name=^$PROJECT$" | sed "s/$PROJECT//" | sort | show
    changes: {}
  - command: compose down && compose volumes -q | sed "s/$PROJECT//" | sort | show
    changes:
      command output text: _data _uploads
  - command: compose up -d
    changes:
      command output text: null
      db running containers: "1"
      db started containers: "1"
      db.1 file /m/data: directory
      db.1 file /m/data/stored-1-db.1: data
      db.1 file /m/data/stored-10-db.1: data
      db.1 file /m/data/stored-11-db.1: data
      db.1 file /m/data/stored-12-db.1: data
      db.1 file /m/data/stored-2-db.1: data
      db.1 file /m/data/stored-3-db.1: data
      db.1 file /m/data/stored-4-db.1: data
      db.1 file /m/data/stored-5-db.1: data
      db.1 file /m/data/stored-6-db.1: data
      db.1 file /m/data/stored-7-db.1: data
      db.1 file /m/data/stored-8-db.1: data
      db.1 file /m/data/stored-9-db.1: data
      db.1 name db: db
      db.1 name web: web
      db.1 owner /m/data: 0:0 755
      db.1 owner /m/data/stored-1-db.1: 0:0 644
      db.1 owner /m/data/stored-10-db.1: 0:0 644
      db.1 owner /m/data/stored-11-db.1: 0:0 644
      db.1 owner /m/data/stored-12-db.1: 0:0 644
      db.1 owner /m/data/stored-2-db.1: 0:0 644
      db.1 owner /m/data/stored-3-db.1: 0:0 644
      db.1 owner /m/data/stored-4-db.1: 0:0 644
      db.1 owner /m/data/stored-5-db.1: 0:0 644
      db.1 owner /m/data/stored-6-db.1: 0:0 644
      db.1 owner /m/data/stored-7-db.1: 0:0 644
      db.1 owner /m/data/stored-8-db.1: 0:0 644
      db.1 owner /m/data/stored-9-db.1: 0:0 644
      db.1 process user: 0:0 in /
      db.1 source /m/data: volume
      db.1 variable IMAGE: "1"
      db.1 writable /m/data: yes
      db.1 writable /m/data/stored-1-db.1: yes
      db.1 writable /m/data/stored-10-db.1: yes
      db.1 writable /m/data/stored-11-db.1: yes
      db.1 writable /m/data/stored-12-db.1: yes
      db.1 writable /m/data/stored-2-db.1: yes
      db.1 writable /m/data/stored-3-db.1: yes
      db.1 writable /m/data/stored-4-db.1: yes
      db.1 writable /m/data/stored-5-db.1: yes
      db.1 writable /m/data/stored-6-db.1: yes
      db.1 writable /m/data/stored-7-db.1: yes
      db.1 writable /m/data/stored-8-db.1: yes
      db.1 writable /m/data/stored-9-db.1: yes
      web running containers: "1"
      web started containers: "1"
      web.1 file /m/uploads: directory
      web.1 file /m/uploads/stored-1-web.1: data
      web.1 file /m/uploads/stored-10-web.1: data
      web.1 file /m/uploads/stored-11-web.1: data
      web.1 file /m/uploads/stored-12-web.1: data
      web.1 file /m/uploads/stored-2-web.1: data
      web.1 file /m/uploads/stored-3-web.1: data
      web.1 file /m/uploads/stored-4-web.1: data
      web.1 file /m/uploads/stored-5-web.1: data
      web.1 file /m/uploads/stored-6-web.1: data
      web.1 file /m/uploads/stored-7-web.1: data
      web.1 file /m/uploads/stored-8-web.1: data
      web.1 file /m/uploads/stored-9-web.1: data
      web.1 name db: db
      web.1 name web: web
      web.1 owner /m/uploads: 0:0 755
      web.1 owner /m/uploads/stored-1-web.1: 0:0 644
      web.1 owner /m/uploads/stored-10-web.1: 0:0 644
      web.1 owner /m/uploads/stored-11-web.1: 0:0 644
      web.1 owner /m/uploads/stored-12-web.1: 0:0 644
      web.1 owner /m/uploads/stored-2-web.1: 0:0 644
      web.1 owner /m/uploads/stored-3-web.1: 0:0 644
      web.1 owner /m/uploads/stored-4-web.1: 0:0 644
      web.1 owner /m/uploads/stored-5-web.1: 0:0 644
      web.1 owner /m/uploads/stored-6-web.1: 0:0 644
      web.1 owner /m/uploads/stored-7-web.1: 0:0 644
      web.1 owner /m/uploads/stored-8-web.1: 0:0 644
      web.1 owner /m/uploads/stored-9-web.1: 0:0 644
      web.1 process user: 0:0 in /
      web.1 source /m/uploads: volume
      web.1 variable IMAGE: "1"
      web.1 writable /m/uploads: yes
      web.1 writable /m/uploads/stored-1-web.1: yes
      web.1 writable /m/uploads/stored-10-web.1: yes
      web.1 writable /m/uploads/stored-11-web.1: yes
      web.1 writable /m/uploads/stored-12-web.1: yes
      web.1 writable /m/uploads/stored-2-web.1: yes
      web.1 writable /m/uploads/stored-3-web.1: yes
      web.1 writable /m/uploads/stored-4-web.1: yes
      web.1 writable /m/uploads/stored-5-web.1: yes
      web.1 writable /m/uploads/stored-6-web.1: yes
      web.1 writable /m/uploads/stored-7-web.1: yes
      web.1 writable /m/uploads/stored-8-web.1: yes
      web.1 writable /m/uploads/stored-9-web.1: yes
