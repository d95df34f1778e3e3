# Releases a tag: submit, wait, verify, upload. Copy it to zuul.d of a config project, set the
# variables, and add the job to the projects' release pipeline. docs/guides/ci.md explains them.
#
# Ansible expands {{ }} in Zuul's variables, and a tag name may contain these characters. So let the
# pipeline's trigger accept only plain tags:  ref: ^refs/tags/v?[0-9][0-9A-Za-z._+-]*$
- secret:
    name: reprosign
    data: # replace each value with the output of zuul-client encrypt
      publisher_key: the content of publisher.pem
      nats_seed: the content of nats.seed
      netrc: machine tarballs.example.org login NAME password PASSWORD

- job:
    name: reprosign-release
    description: Have a tag rebuilt and signed, verify the files, and upload them.
    run: playbooks/reprosign/release.yaml
    post-review: true
    # No other project may inherit the job, or change where it gets the program and sends the files.
    protected: true
    allowed-projects:
      - example/hello
    timeout: 10800
    secrets:
      - reprosign
    vars:
      reprosign_install_url: https://github.com/reprosign/reprosign/releases/download/v0.1.0/reprosign_0.1.0_linux_amd64.tar.gz
      reprosign_install_sha256: the archive's digest from SHA256SUMS
      reprosign_nats_url: tls://nats.example.org:4222
      # These files are beside the playbook.
      reprosign_nats_ca: nats-ca.pem # empty for the system's certificate authorities
      reprosign_policy: trust.json # with archives.keyring beside it
      reprosign_publisher: publisher # "name" in config.toml
      reprosign_suite: releases
      reprosign_repository: https://{{ zuul.project.canonical_name }}
      reprosign_upload_url: https://tarballs.example.org/{{ zuul.project.name }}/
      # If the rebuilders should confirm your own build, write the absolute path of its directory on the
      # node.
      reprosign_claim: ""
