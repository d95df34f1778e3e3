#!/bin/sh
# Installs, upgrades and removes the package in a Debian system with systemd, as an operator does.
# The files old.deb and new.deb are in /packages, as versions v0.8.9 and v0.9.0. It runs as root in a
# container of its own: see internal/test/dist.
set -eux
export DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin
processes='coordinator dashboard monitor signer witness'
examples=/usr/share/doc/reprosign/examples/config
files() { find /etc/reprosign /var/lib/reprosign-witness -type f -exec sha256sum {} + | sort; }

# Installing makes users and directories. It writes no settings and starts nothing.
apt-get install -y --no-install-recommends /packages/old.deb
for user in $processes rebuilder-1; do id "reprosign-$user"; done
test "$(stat -c '%U %a' /etc/reprosign/private/signer)" = 'root 700'
test -z "$(find /etc/reprosign -type f)"
test -z "$(systemctl list-units --all --no-legend 'reprosign-*.service')"

# The programs run as their users, and systemd accepts their units.
for process in coordinator dashboard signer; do
	runuser -u "reprosign-$process" -- "reprosign-$process" --config "$examples/$process.toml" --print-config
done
runuser -u reprosign-rebuilder-1 -- reprosign-rebuilder --config "$examples/rebuilder.toml" --print-config
runuser -u reprosign-monitor -- reprosign log monitor --config "$examples/monitor.toml" --print-config
test "$(reprosign --version)" = 'reprosign version v0.8.9'
# shellcheck disable=SC2046 # one word for each unit
test -z "$(systemd-analyze verify --man=no $(systemctl list-unit-files --no-legend 'reprosign-*' | cut -d' ' -f1 | sed 's/@/@1/') 2>&1)"

# A witness, as docs/operate/witnesses-and-monitors.md sets it up.
key=/etc/reprosign/private/witness/witness.pem
reprosign keygen --role witness --name witness.example.net --out $key
cp $examples/witness.toml /etc/reprosign/
reprosign witness init --config /etc/reprosign/witness.toml --key $key
chown -R reprosign-witness /var/lib/reprosign-witness
systemctl enable --now reprosign-witness
journalctl -u reprosign-witness | grep '"version":"v0.8.9"'

# An upgrade restarts it, and changes neither settings nor state.
before=$(files)
apt-get install -y --no-install-recommends /packages/new.deb
systemctl start reprosign-witness # returns when the restart that is under way has ended
journalctl -u reprosign-witness | grep '"version":"v0.9.0"'
test "$(systemctl list-units --no-legend --plain 'reprosign-*.service' | cut -d' ' -f1)" = reprosign-witness.service
test "$(files)" = "$before"

# The program for PKCS #11 runs with this system's libc.
apt-get install -y --no-install-recommends /packages/pkcs11.deb
test "$(reprosign-pkcs11 --version)" = 'reprosign-pkcs11 version v0.9.0'
apt-get purge -y reprosign-pkcs11

# The verifier fits beside it. apt works without it, and purging leaves neither hook nor state.
apt-get install -y /packages/verify.deb
echo 'deb file:/srv/repository stable main' >/etc/apt/sources.list.d/example.list
reprosign-verify enable example --apt file:/srv/repository --suite stable --trust /packages/trust.json --warn
apt-get remove -y reprosign-verify
apt-get install -y /packages/verify.deb
apt-config dump | grep reprosign-verify
apt-get purge -y reprosign-verify
test -z "$(find /etc /var/lib -name '*reprosign-verify*')"
rm /etc/apt/sources.list.d/example.list

# Removing stops it and leaves settings, state and users.
apt-get remove -y reprosign
test "$(systemctl is-active reprosign-witness)" = inactive
test ! -e /usr/bin/reprosign
test "$(files)" = "$before"
id reprosign-witness

# Purging leaves them too, because they may be the only copy.
apt-get purge -y reprosign
test "$(files)" = "$before"
id reprosign-witness
test -z "$(find /run /etc/systemd /usr -name 'reprosign*')"
