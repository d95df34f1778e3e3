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

# The timer's unit makes a backup, with the services running and stopped.
age-keygen -o identity.txt
age-keygen -y identity.txt >/etc/reprosign/backup-recipients.txt
systemctl start reprosign-hsm-backup.service
systemctl start reprosign-backup.service
systemctl stop 'reprosign-*.service'
systemctl start reprosign-backup.service
# It is restored on a machine that has only the package, and whose users have other ids.
systemctl disable reprosign-coordinator reprosign-signer reprosign-dashboard reprosign-softhsm reprosign-rebuilder@1
mv /var/lib/reprosign-backup backups
cp /etc/reprosign/policy.json saved-policy.json
rm -r /etc/reprosign /etc/systemd/system/reprosign-* /var/lib/reprosign-* /var/lib/private/reprosign-*
usermod --uid 701 reprosign-coordinator
usermod --uid 702 reprosign-signer
reprosign restore "$(find backups -name '*.age' | sort | head -n 1)" --identity identity.txt --trust saved-policy.json
systemctl is-active reprosign-backup.timer
reprosign list --state signed | grep 'reprosign-sample 1.0 amd64'
# The first checkpoint of the next log comes a moment after the start.
timeout 120 sh -c 'until reprosign log verify http://127.0.0.1:8080 --trust /etc/reprosign/policy.json; do :; done'
