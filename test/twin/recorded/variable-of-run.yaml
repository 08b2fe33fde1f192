digest: 3bf47d9522f25fdc
steps:
  - command: compose run --rm -T -e A web observe
    changes:
      command exit code: "0"
      command process user: 0:0 in /
      command variable A: dot
      command variable B: file
      command variable IMAGE: "1"
      one-off started containers: "1"
  - command: A=shell compose run --rm -T -e A -e B=flag -e IMAGE web observe
    changes:
      command variable A: shell
      command variable B: flag
