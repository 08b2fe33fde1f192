digest: 022c6be92cbd1672
steps:
  - command: KEY=1 compose up -d
    changes:
      command exit code: "0"
      web running containers: "1"
      web started containers: "1"
      web.1 file /run/secrets/other: "1"
      web.1 name web: web
      web.1 owner /run/secrets/other: 1005:1005 440
      web.1 process user: 0:0 in /
      web.1 variable IMAGE: "1"
      web.1 writable /run/secrets/other: yes
  - command: compose exec -T web sh -c 'echo 2 >/run/secrets/other'
    changes:
      web started containers: null
      web.1 file /run/secrets/other: "2"
      web.1 kept container: yes
  - command: compose restart
    changes:
      web started containers: "1"
