digest: af1a8ef38d236cea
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
      web.1 source /m/data: anonymous
      web.1 variable IMAGE: "1"
      web.1 writable /m/data: yes
  - command: compose scale web=2
    changes:
      web running containers: "2"
      web.1 file /m/data/stored-0-web.1: data
      web.1 kept container: yes
      web.1 owner /m/data/stored-0-web.1: 0:0 644
      web.1 writable /m/data/stored-0-web.1: yes
      web.2 file /m/data: directory
      web.2 name web: web
      web.2 owner /m/data: 0:0 755
      web.2 process user: 0:0 in /
      web.2 source /m/data: anonymous
      web.2 variable IMAGE: "1"
      web.2 writable /m/data: yes
  - command: compose up -d --scale web=2
    changes:
      web started containers: null
      web.1 file /m/data/stored-1-web.1: data
      web.1 owner /m/data/stored-1-web.1: 0:0 644
      web.1 writable /m/data/stored-1-web.1: yes
      web.2 file /m/data/stored-1-web.2: data
      web.2 kept container: yes
      web.2 owner /m/data/stored-1-web.2: 0:0 644
      web.2 writable /m/data/stored-1-web.2: yes
  - command: compose up -d --scale web=1
    changes:
      web running containers: "1"
      web.1 file /m/data/stored-2-web.1: data
      web.1 owner /m/data/stored-2-web.1: 0:0 644
      web.1 writable /m/data/stored-2-web.1: yes
      web.2 file /m/data: null
      web.2 file /m/data/stored-1-web.2: null
      web.2 kept container: null
      web.2 name web: null
      web.2 owner /m/data: null
      web.2 owner /m/data/stored-1-web.2: null
      web.2 process user: null
      web.2 source /m/data: null
      web.2 variable IMAGE: null
      web.2 writable /m/data: null
      web.2 writable /m/data/stored-1-web.2: null
  - command: compose up -d --scale web=2
    changes:
      web running containers: "2"
      web started containers: "1"
      web.1 file /m/data/stored-3-web.1: data
      web.1 owner /m/data/stored-3-web.1: 0:0 644
      web.1 writable /m/data/stored-3-web.1: yes
      web.2 file /m/data: directory
      web.2 name web: web
      web.2 owner /m/data: 0:0 755
      web.2 process user: 0:0 in /
      web.2 source /m/data: anonymous
      web.2 variable IMAGE: "1"
      web.2 writable /m/data: yes
  - command: compose scale web=1
    changes:
      web running containers: "1"
      web started containers: null
      web.1 file /m/data/stored-4-web.1: data
      web.1 owner /m/data/stored-4-web.1: 0:0 644
      web.1 writable /m/data/stored-4-web.1: yes
      web.2 file /m/data: null
      web.2 name web: null
      web.2 owner /m/data: null
      web.2 process user: null
      web.2 source /m/data: null
      web.2 variable IMAGE: null
      web.2 writable /m/data: null
  - command: compose stop && compose up -d
    changes:
      web started containers: "1"
      web.1 file /m/data/stored-5-web.1: data
      web.1 owner /m/data/stored-5-web.1: 0:0 644
      web.1 writable /m/data/stored-5-web.1: yes
  - command: compose stop && compose up -d --scale web=2
    changes:
      web running containers: "2"
      web started containers: "2"
      web.1 file /m/data/stored-6-web.1: data
      web.1 owner /m/data/stored-6-web.1: 0:0 644
      web.1 writable /m/data/stored-6-web.1: yes
      web.2 file /m/data: directory
      web.2 name web: web
      web.2 owner /m/data: 0:0 755
      web.2 process user: 0:0 in /
      web.2 source /m/data: anonymous
      web.2 variable IMAGE: "1"
      web.2 writable /m/data: yes
