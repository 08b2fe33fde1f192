digest: 8eb6f4978e45528d
steps:
  - command: compose up -d && compose stop
    changes:
      command exit code: "0"
      web started containers: "1"
  - command: compose start
    changes:
      web running containers: "1"
      web.1 file /m/app.conf: "2"
      web.1 owner /m/app.conf: 1000:1000 644
      web.1 process user: 0:0 in /
      web.1 source /m/app.conf: ./app.conf
      web.1 variable IMAGE: "1"
