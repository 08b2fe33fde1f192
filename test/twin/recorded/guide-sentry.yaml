digest: 59e6a741fb256e10
steps:
  - command: compose --ansi never --env-file .env down -t 60 --rmi local --remove-orphans && docker -H $API volume create --name=$PROJECT-db
    changes:
      command exit code: "0"
  - command: |-
      compose --ansi never --env-file .env pull --ignore-pull-failures &&
          for service in $(compose --ansi never --env-file .env config --services); do compose --ansi never --env-file .env build --build-arg http_proxy= $service || exit; done
    changes: {}
  - command: compose --ansi never --env-file .env up --wait db && compose --ansi never --env-file .env run --pull=never --rm web sh -c 'echo $IMAGE >>/m/data/migrations'
    changes:
      db running containers: "1"
      db started containers: "1"
      db.1 file /m/db: directory
      db.1 file /m/db/initial: "1"
      db.1 name db: db
      db.1 owner /m/db: 1000:1000 755
      db.1 owner /m/db/initial: 1000:1000 644
      db.1 process user: 0:0 in /
      db.1 source /m/db: volume
      db.1 variable IMAGE: "1"
      db.1 writable /m/db: yes
      db.1 writable /m/db/initial: yes
      one-off started containers: "1"
  - command: compose --ansi never --env-file .env up --wait
    changes:
      db started containers: null
      db.1 file /m/db/stored-2-db.1: data
      db.1 kept container: yes
      db.1 name web: web
      db.1 owner /m/db/stored-2-db.1: 0:0 644
      db.1 writable /m/db/stored-2-db.1: yes
      one-off started containers: null
      web running containers: "1"
      web started containers: "1"
      web.1 file /m/code: "1"
      web.1 file /m/data: directory
      web.1 file /m/data/migrations: "1"
      web.1 name db: db
      web.1 name web: web
      web.1 owner /m/code: 0:0 644
      web.1 owner /m/data: 0:0 755
      web.1 owner /m/data/migrations: 0:0 644
      web.1 process user: 0:0 in /
      web.1 source /conf: ./conf
      web.1 source /m/data: volume
      web.1 variable A: PROJECT
      web.1 variable IMAGE: "1"
      web.1 writable /m/code: yes
      web.1 writable /m/data: yes
      web.1 writable /m/data/migrations: yes
  - command: |-
      touch conf/backup && chmod 666 conf/backup &&
          compose --ansi never --env-file .env run -v $PWD/conf:/to --rm -T -e LOG=off web cp /m/data/migrations /to/backup && show <conf/backup
    changes:
      command output text: "1"
      db.1 file /m/db/stored-3-db.1: data
      db.1 owner /m/db/stored-3-db.1: 0:0 644
      db.1 writable /m/db/stored-3-db.1: yes
      one-off started containers: "1"
      web started containers: null
      web.1 file /m/data/stored-3-web.1: data
      web.1 kept container: yes
      web.1 owner /m/data/stored-3-web.1: 0:0 644
      web.1 writable /m/data/stored-3-web.1: yes
  - command: compose --ansi never --env-file .env rm -fsv $(compose --ansi never --env-file .env config --services) && compose --ansi never --env-file .env build web
    changes:
      command output text: null
      db running containers: null
      db.1 file /m/db: null
      db.1 file /m/db/initial: null
      db.1 file /m/db/stored-2-db.1: null
      db.1 file /m/db/stored-3-db.1: null
      db.1 kept container: null
      db.1 name db: null
      db.1 name web: null
      db.1 owner /m/db: null
      db.1 owner /m/db/initial: null
      db.1 owner /m/db/stored-2-db.1: null
      db.1 owner /m/db/stored-3-db.1: null
      db.1 process user: null
      db.1 source /m/db: null
      db.1 variable IMAGE: null
      db.1 writable /m/db: null
      db.1 writable /m/db/initial: null
      db.1 writable /m/db/stored-2-db.1: null
      db.1 writable /m/db/stored-3-db.1: null
      one-off started containers: null
      web running containers: null
      web.1 file /m/code: null
      web.1 file /m/data: null
      web.1 file /m/data/migrations: null
      web.1 file /m/data/stored-3-web.1: null
      web.1 kept container: null
      web.1 name db: null
      web.1 name web: null
      web.1 owner /m/code: null
      web.1 owner /m/data: null
      web.1 owner /m/data/migrations: null
      web.1 owner /m/data/stored-3-web.1: null
      web.1 process user: null
      web.1 source /conf: null
      web.1 source /m/data: null
      web.1 variable A: null
      web.1 variable IMAGE: null
      web.1 writable /m/code: null
      web.1 writable /m/data: null
      web.1 writable /m/data/migrations: null
      web.1 writable /m/data/stored-3-web.1: null
  - command: |-
      compose --ansi never --env-file .env run -d --no-deps --name $PROJECT-once --entrypoint serve db one-off &&
          docker -H $API exec $PROJECT-once touch /m/db/converted &&
          docker -H $API inspect --format '{{.State.Running}}' $PROJECT-once | show
    changes:
      command output text: "true"
      one-off running containers: "1"
      one-off started containers: "1"
      one-off.1 file /m/db: directory
      one-off.1 file /m/db/converted: ""
      one-off.1 file /m/db/initial: "1"
      one-off.1 file /m/db/stored-2-db.1: data
      one-off.1 file /m/db/stored-3-db.1: data
      one-off.1 file /m/db/stored-4-db.1: data
      one-off.1 owner /m/db: 1000:1000 755
      one-off.1 owner /m/db/converted: 0:0 644
      one-off.1 owner /m/db/initial: 1000:1000 644
      one-off.1 owner /m/db/stored-2-db.1: 0:0 644
      one-off.1 owner /m/db/stored-3-db.1: 0:0 644
      one-off.1 owner /m/db/stored-4-db.1: 0:0 644
      one-off.1 process user: 0:0 in /
      one-off.1 source /m/db: volume
      one-off.1 variable IMAGE: "1"
      one-off.1 writable /m/db: yes
      one-off.1 writable /m/db/converted: yes
      one-off.1 writable /m/db/initial: yes
      one-off.1 writable /m/db/stored-2-db.1: yes
      one-off.1 writable /m/db/stored-3-db.1: yes
      one-off.1 writable /m/db/stored-4-db.1: yes
  - command: docker -H $API rm -f $PROJECT-once
    changes:
      command output text: null
      one-off running containers: null
      one-off started containers: null
      one-off.1 file /m/db: null
      one-off.1 file /m/db/converted: null
      one-off.1 file /m/db/initial: null
      one-off.1 file /m/db/stored-2-db.1: null
      one-off.1 file /m/db/stored-3-db.1: null
      one-off.1 file /m/db/stored-4-db.1: null
      one-off.1 owner /m/db: null
      one-off.1 owner /m/db/converted: null
      one-off.1 owner /m/db/initial: null
      one-off.1 owner /m/db/stored-2-db.1: null
      one-off.1 owner /m/db/stored-3-db.1: null
      one-off.1 owner /m/db/stored-4-db.1: null
      one-off.1 process user: null
      one-off.1 source /m/db: null
      one-off.1 variable IMAGE: null
      one-off.1 writable /m/db: null
      one-off.1 writable /m/db/converted: null
      one-off.1 writable /m/db/initial: null
      one-off.1 writable /m/db/stored-2-db.1: null
      one-off.1 writable /m/db/stored-3-db.1: null
      one-off.1 writable /m/db/stored-4-db.1: null
  - command: compose --ansi never --env-file .env up --wait --remove-orphans $(compose --ansi never --env-file .env config --services)
    changes:
      db running containers: "1"
      db started containers: "1"
      db.1 file /m/db: directory
      db.1 file /m/db/converted: ""
      db.1 file /m/db/initial: "1"
      db.1 file /m/db/stored-2-db.1: data
      db.1 file /m/db/stored-3-db.1: data
      db.1 file /m/db/stored-4-db.1: data
      db.1 file /m/db/stored-6-one-off.1: data
      db.1 name db: db
      db.1 name web: web
      db.1 owner /m/db: 1000:1000 755
      db.1 owner /m/db/converted: 0:0 644
      db.1 owner /m/db/initial: 1000:1000 644
      db.1 owner /m/db/stored-2-db.1: 0:0 644
      db.1 owner /m/db/stored-3-db.1: 0:0 644
      db.1 owner /m/db/stored-4-db.1: 0:0 644
      db.1 owner /m/db/stored-6-one-off.1: 0:0 644
      db.1 process user: 0:0 in /
      db.1 source /m/db: volume
      db.1 variable IMAGE: "1"
      db.1 writable /m/db: yes
      db.1 writable /m/db/converted: yes
      db.1 writable /m/db/initial: yes
      db.1 writable /m/db/stored-2-db.1: yes
      db.1 writable /m/db/stored-3-db.1: yes
      db.1 writable /m/db/stored-4-db.1: yes
      db.1 writable /m/db/stored-6-one-off.1: yes
      web running containers: "1"
      web started containers: "1"
      web.1 file /m/code: "1"
      web.1 file /m/data: directory
      web.1 file /m/data/migrations: "1"
      web.1 file /m/data/stored-3-web.1: data
      web.1 file /m/data/stored-4-web.1: data
      web.1 name db: db
      web.1 name web: web
      web.1 owner /m/code: 0:0 644
      web.1 owner /m/data: 0:0 755
      web.1 owner /m/data/migrations: 0:0 644
      web.1 owner /m/data/stored-3-web.1: 0:0 644
      web.1 owner /m/data/stored-4-web.1: 0:0 644
      web.1 process user: 0:0 in /
      web.1 source /conf: ./conf
      web.1 source /m/data: volume
      web.1 variable A: PROJECT
      web.1 variable IMAGE: "2"
      web.1 writable /m/code: yes
      web.1 writable /m/data: yes
      web.1 writable /m/data/migrations: yes
      web.1 writable /m/data/stored-3-web.1: yes
      web.1 writable /m/data/stored-4-web.1: yes
  - command: |-
      compose --ansi never --env-file .env stop -t 60 && compose --ansi never --env-file .env down --volumes --remove-orphans --rmi local &&
          docker -H $API volume remove $(docker -H $API volume list --format '{{.Name}}' | grep ^$PROJECT-)
    changes:
      db running containers: null
      db started containers: null
      db.1 file /m/db: null
      db.1 file /m/db/converted: null
      db.1 file /m/db/initial: null
      db.1 file /m/db/stored-2-db.1: null
      db.1 file /m/db/stored-3-db.1: null
      db.1 file /m/db/stored-4-db.1: null
      db.1 file /m/db/stored-6-one-off.1: null
      db.1 name db: null
      db.1 name web: null
      db.1 owner /m/db: null
      db.1 owner /m/db/converted: null
      db.1 owner /m/db/initial: null
      db.1 owner /m/db/stored-2-db.1: null
      db.1 owner /m/db/stored-3-db.1: null
      db.1 owner /m/db/stored-4-db.1: null
      db.1 owner /m/db/stored-6-one-off.1: null
      db.1 process user: null
      db.1 source /m/db: null
      db.1 variable IMAGE: null
      db.1 writable /m/db: null
      db.1 writable /m/db/converted: null
      db.1 writable /m/db/initial: null
      db.1 writable /m/db/stored-2-db.1: null
      db.1 writable /m/db/stored-3-db.1: null
      db.1 writable /m/db/stored-4-db.1: null
      db.1 writable /m/db/stored-6-one-off.1: null
      web running containers: null
      web started containers: null
      web.1 file /m/code: null
      web.1 file /m/data: null
      web.1 file /m/data/migrations: null
      web.1 file /m/data/stored-3-web.1: null
      web.1 file /m/data/stored-4-web.1: null
      web.1 name db: null
      web.1 name web: null
      web.1 owner /m/code: null
      web.1 owner /m/data: null
      web.1 owner /m/data/migrations: null
      web.1 owner /m/data/stored-3-web.1: null
      web.1 owner /m/data/stored-4-web.1: null
      web.1 process user: null
      web.1 source /conf: null
      web.1 source /m/data: null
      web.1 variable A: null
      web.1 variable IMAGE: null
      web.1 writable /m/code: null
      web.1 writable /m/data: null
      web.1 writable /m/data/migrations: null
      web.1 writable /m/data/stored-3-web.1: null
      web.1 writable /m/data/stored-4-web.1: null
  - command: |-
      compose --ansi never --env-file .env down -t 60 --rmi local --remove-orphans && docker -H $API volume create --name=$PROJECT-db && compose --ansi never --env-file .env pull --ignore-pull-failures &&
          for service in $(compose --ansi never --env-file .env config --services); do compose --ansi never --env-file .env build --build-arg http_proxy= $service || exit; done && compose --ansi never --env-file .env up --wait db && compose --ansi never --env-file .env run --pull=never --rm web sh -c 'echo $IMAGE >>/m/data/migrations' && compose --ansi never --env-file .env up --wait
    changes:
      db running containers: "1"
      db started containers: "1"
      db.1 file /m/db: directory
      db.1 file /m/db/initial: "1"
      db.1 name db: db
      db.1 name web: web
      db.1 owner /m/db: 1000:1000 755
      db.1 owner /m/db/initial: 1000:1000 644
      db.1 process user: 0:0 in /
      db.1 source /m/db: volume
      db.1 variable IMAGE: "1"
      db.1 writable /m/db: yes
      db.1 writable /m/db/initial: yes
      one-off started containers: "1"
      web running containers: "1"
      web started containers: "1"
      web.1 file /m/code: "1"
      web.1 file /m/data: directory
      web.1 file /m/data/migrations: "2"
      web.1 name db: db
      web.1 name web: web
      web.1 owner /m/code: 0:0 644
      web.1 owner /m/data: 0:0 755
      web.1 owner /m/data/migrations: 0:0 644
      web.1 process user: 0:0 in /
      web.1 source /conf: ./conf
      web.1 source /m/data: volume
      web.1 variable A: PROJECT
      web.1 variable IMAGE: "2"
      web.1 writable /m/code: yes
      web.1 writable /m/data: yes
      web.1 writable /m/data/migrations: yes
  - command: compose --ansi never --env-file .env run --rm -T web cp /conf/backup /m/data/restored
    changes:
      db started containers: null
      db.1 file /m/db/stored-10-db.1: data
      db.1 kept container: yes
      db.1 owner /m/db/stored-10-db.1: 0:0 644
      db.1 writable /m/db/stored-10-db.1: yes
      web started containers: null
      web.1 file /m/data/restored: "1"
      web.1 file /m/data/stored-10-web.1: data
      web.1 kept container: yes
      web.1 owner /m/data/restored: 0:0 644
      web.1 owner /m/data/stored-10-web.1: 0:0 644
      web.1 writable /m/data/restored: yes
      web.1 writable /m/data/stored-10-web.1: yes
