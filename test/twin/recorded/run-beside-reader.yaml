digest: 24e1063eb7bfd4dc
steps:
  - command: compose up -d
    changes:
      command exit code: "0"
      web running containers: "1"
      web started containers: "1"
      web.1 file /m/conf: directory
      web.1 file /m/conf/a: "1"
      web.1 file /m/src: directory
      web.1 file /m/src/a: "1"
      web.1 name web: web
      web.1 owner /m/conf: 1000:1000 755
      web.1 owner /m/conf/a: 1000:1000 644
      web.1 owner /m/src: 1000:1000 755
      web.1 owner /m/src/a: 1000:1000 644
      web.1 process user: 0:0 in /
      web.1 source /m/conf: ./conf
      web.1 source /m/src: ./src
      web.1 variable IMAGE: "1"
  - command: VERSION=2 compose run --rm tool touch /m/out/a /m/conf/b
    changes:
      one-off started containers: "1"
      web started containers: null
      web.1 file /m/conf/b: ""
      web.1 file /m/src/out: directory
      web.1 file /m/src/out/a: ""
      web.1 kept container: yes
      web.1 owner /m/conf/b: 0:0 644
      web.1 owner /m/src/out: 0:0 755
      web.1 owner /m/src/out/a: 0:0 644
  - command: compose up -d
    changes:
      one-off started containers: null
