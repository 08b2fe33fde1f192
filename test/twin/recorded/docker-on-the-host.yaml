digest: 2f9ecddebf7f64e5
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
  - command: VERSION=2 compose up -d
    changes:
      db.1 variable VERSION: "2"
      web started containers: null
      web.1 kept container: yes
      web.2 kept container: yes
  - command: VERSION=2 compose up -d --force-recreate db
    changes: {}
  - command: DOCKER_HOST=$(on_hosts sh -c '! docker top $PROJECT-sql >/dev/null || echo $DOCKER_HOST') docker exec $PROJECT-sql sh -c 'mkdir -p /m/by-name && cat /dev/shm/index.html' | show
    changes:
      command output text: db
      db started containers: null
      db.1 file /m/by-name: directory
      db.1 kept container: yes
      db.1 owner /m/by-name: 0:0 755
      db.1 writable /m/by-name: yes
  - command: DOCKER_HOST=$(on_hosts sh -c '! docker top $PROJECT-sql >/dev/null || echo $DOCKER_HOST') docker logs $PROJECT-sql | show
    changes:
      command output text: db has started
  - command: DOCKER_HOST=$(on_hosts sh -c '! docker top $PROJECT-sql >/dev/null || echo $DOCKER_HOST') docker inspect --format '{{.State.Status}} {{.Config.Cmd}}' $PROJECT-sql | show
    changes:
      command output text: running [serve db]
  - command: DOCKER_HOST=$(on_hosts sh -c '! docker top $PROJECT-sql >/dev/null || echo $DOCKER_HOST') docker cp note $PROJECT-sql:/m/ && DOCKER_HOST=$(on_hosts sh -c '! docker top $PROJECT-sql >/dev/null || echo $DOCKER_HOST') docker cp $PROJECT-sql:/m/note - | tar -xO | show
    changes:
      command output text: "1"
      db.1 file /m/note: "1"
      db.1 owner /m/note: 1000:1000 644
      db.1 writable /m/note: yes
  - command: docker -H $API exec $PROJECT-sql sh -c 'echo $VERSION' | show
    changes:
      command output text: "2"
