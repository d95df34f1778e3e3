# GitHub hosts this runner, but it is newer than the list in actionlint.
self-hosted-runner:
  labels: [ubuntu-26.04]
