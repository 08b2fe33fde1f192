digest: 8b5ad825eeca5036
steps:
  - command: compose run --rm -T -u 1000 -w /tmp -e A=1 --entrypoint observe web
    changes:
      command exit code: "0"
      command process user: 1000:0 in /tmp
      command variable A: "1"
      command variable IMAGE: "1"
      one-off started containers: "1"
