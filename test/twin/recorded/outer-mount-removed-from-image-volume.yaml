digest: 890f4483abd0b60e
steps:
  - command: compose up -d
    changes:
      command exit code: "0"
      db running containers: "1"
      db started containers: "1"
      db.1 file /m/db: directory
      db.1 file /m/db/web: directory
      db.1 name db: db
      db.1 name web: web
      db.1 owner /m/db: 0:0 755
      db.1 owner /m/db/web: 0:0 755
      db.1 process user: 0:0 in /
      db.1 source /m/db: ./data
      db.1 variable IMAGE: "1"
      db.1 writable /m/db: yes
      db.1 writable /m/db/web: yes
      web running containers: "1"
      web started containers: "1"
      web.1 file /m/web: directory
      web.1 name db: db
      web.1 name web: web
      web.1 owner /m/web: 0:0 755
      web.1 process user: 0:0 in /
      web.1 source /m/web: ./data/web
      web.1 variable IMAGE: "1"
      web.1 writable /m/web: yes
  - command: compose up -d
    changes:
      db.1 file /m/db/stored-0-db.1: data
      db.1 file /m/db/web/stored-0-web.1: data
      db.1 owner /m/db/stored-0-db.1: 0:0 644
      db.1 owner /m/db/web/stored-0-web.1: 0:0 644
      db.1 writable /m/db/stored-0-db.1: yes
      db.1 writable /m/db/web/stored-0-web.1: yes
      web started containers: null
      web.1 file /m/web/stored-0-web.1: data
      web.1 kept container: yes
      web.1 owner /m/web/stored-0-web.1: 0:0 644
      web.1 writable /m/web/stored-0-web.1: yes
  - command: VERSION=2 compose up -d
    changes:
      db.1 file /m/db/stored-1-db.1: data
      db.1 file /m/db/web/stored-1-web.1: data
      db.1 owner /m/db/stored-1-db.1: 0:0 644
      db.1 owner /m/db/web/stored-1-web.1: 0:0 644
      db.1 variable VERSION: "2"
      db.1 writable /m/db/stored-1-db.1: yes
      db.1 writable /m/db/web/stored-1-web.1: yes
      web started containers: "1"
      web.1 file /m/web: null
      web.1 file /m/web/stored-0-web.1: null
      web.1 kept container: null
      web.1 owner /m/web: null
      web.1 owner /m/web/stored-0-web.1: null
      web.1 source /m/web: null
      web.1 writable /m/web: null
      web.1 writable /m/web/stored-0-web.1: null
  - command: VERSION=3 compose up -d
    changes:
      db.1 file /m/db/stored-2-db.1: data
      db.1 owner /m/db/stored-2-db.1: 0:0 644
      db.1 variable VERSION: "3"
      db.1 writable /m/db/stored-2-db.1: yes
      web started containers: null
      web.1 kept container: yes
