digest: d712fab9a6b8a751
steps:
  - command: compose up -d
    changes:
      command exit code: "0"
      db running containers: "1"
      db started containers: "1"
      db.1 file /m/src: directory
      db.1 file /m/src/a: "1"
      db.1 name db: db
      db.1 owner /m/src: 1000:1000 755
      db.1 owner /m/src/a: 1000:1000 644
      db.1 process user: 65534:65534 in /
      db.1 source /m/src: ./src
      db.1 variable IMAGE: "1"
  - command: compose up -d
    changes:
      db started containers: null
      db.1 kept container: yes
      db.1 name web: web
      web running containers: "1"
      web started containers: "1"
      web.1 file /m/src: directory
      web.1 file /m/src/a: "1"
      web.1 name db: db
      web.1 name web: web
      web.1 owner /m/src: 1000:1000 755
      web.1 owner /m/src/a: 1000:1000 644
      web.1 process user: 1000:1000 in /
      web.1 source /m/src: ./src
      web.1 variable IMAGE: "1"
      web.1 writable /m/src: yes
      web.1 writable /m/src/a: yes
