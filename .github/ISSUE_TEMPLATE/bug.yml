name: Bug
description: A program or the manual is wrong, or a message misled you.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: >
        Issues are public. If reprosign signed or accepted something that it should have refused, or showed a secret,
        [report that privately](https://github.com/reprosign/reprosign/blob/main/SECURITY.md).
        Never paste a private key, a token, a backup or the output of `reprosign ci-secret`.
  - type: textarea
    id: happened
    attributes:
      label: What happened?
      description: Give the commands that you ran, and all that they printed.
    validations:
      required: true
  - type: textarea
    id: expected
    attributes:
      label: What did you expect?
    validations:
      required: true
  - type: textarea
    id: version
    attributes:
      label: Version and system
      description: Paste the output of `reprosign version` or `reprosign-verify --version`, and name your operating system.
      render: text
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: State of the installation
      description: If the bug concerns a server, paste the output of `reprosign doctor`. Remove names and addresses that should stay private.
      render: text
