digest: 8779cd7022d35cfe
steps:
  - command: echo piped | compose run --rm -T web cat | show
    changes:
      command exit code: "0"
      command output text: piped
      one-off started containers: "1"
