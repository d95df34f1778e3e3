#!/bin/sh
# Installs everything on this machine and signs a first package, as docs/start/one-machine.md describes it
# for root. It runs after debian.sh.
set -eux
export DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root
cd
trap 'journalctl --boot --unit "reprosign-*"' EXIT
apt-get install -y --no-install-recommends /packages/new.deb
# Without the keys of Debian's archives, which nobody here could reach, builds use what is installed.
mount -t tmpfs none /usr/share/keyrings
reprosign init --name log.example.org --user-id 'Example <packages@example.org>' --hsm software
reprosign submit /var/lib/reprosign-sample/reprosign-sample_1.0.dsc --suite stable --wait --evidence .
test "$(find . -name '*.evidence.json' | wc -l)" = 1
reprosign init | grep 'Nothing to do'
# Each process keeps what it has when the machine starts again.
systemctl restart 'reprosign-*.service'
reprosign list --state signed | grep 'reprosign-sample 1.0 amd64'
