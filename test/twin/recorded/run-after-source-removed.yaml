digest: 3011c848230943a0
steps:
  - command: compose up -d
    changes:
      command exit code: "0"
      web running containers: "1"
      web started containers: "1"
      web.1 file /m/data: directory
      web.1 name web: web
      web.1 owner /m/data: 0:0 755
      web.1 process user: 0:0 in /
      web.1 source /m/data: volume
      web.1 variable IMAGE: "1"
      web.1 writable /m/data: yes
  - command: compose up -d
    changes:
      web.1 file /m/data/stored-0-web.1: data
      web.1 owner /m/data/stored-0-web.1: 0:0 644
      web.1 writable /m/data/stored-0-web.1: yes
  - command: compose run --rm -T web sh -c 'for path in /m/*/; do echo run >$path/new; done'
    changes:
      one-off started containers: "1"
      web started containers: null
      web.1 file /m/data/stored-1-web.1: data
      web.1 kept container: yes
      web.1 owner /m/data/stored-1-web.1: 0:0 644
      web.1 writable /m/data/stored-1-web.1: yes
