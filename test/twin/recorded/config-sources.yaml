digest: b3760b98c213e238
steps:
  - command: compose up -d
    changes:
      command exit code: "0"
      web running containers: "1"
      web started containers: "1"
      web.1 file /m/a: "1"
      web.1 file /m/b: "2"
      web.1 file /m/c: with 2
      web.1 name web: web
      web.1 owner /m/a: 1000:1000 644
      web.1 owner /m/b: 0:0 444
      web.1 owner /m/c: 0:0 444
      web.1 process user: 0:0 in /
      web.1 source /m/a: ./a
      web.1 variable IMAGE: "1"
      web.1 writable /m/b: yes
      web.1 writable /m/c: yes
  - command: compose exec -T web sed -i s/with/edited/ /m/c
    changes:
      web started containers: null
      web.1 file /m/c: edited 2
      web.1 kept container: yes
  - command: compose restart
    changes:
      web started containers: "1"
