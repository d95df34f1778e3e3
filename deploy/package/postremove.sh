#!/bin/sh
# Runs after the files are removed. Configuration, keys, state and users stay, so that reprosign
# continues when it is installed again. Only dpkg --purge removes the state and the users. Even then, the
# files in /etc/reprosign stay, because they may be the only copy of the keys. The backups in
# /var/lib/reprosign-backup and /var/lib/reprosign-hsm-backup stay too.
set -e
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
if [ "${1-}" != purge ]; then
	exit 0
fi
rm -rf /run/reprosign
for process in bus coordinator dashboard monitor nats rebuilder rebuilders signer softhsm witness; do
	rm -rf "/var/lib/reprosign-$process"
done
# Remove the links that `systemctl enable` created.
if [ -d /etc/systemd/system ]; then
	find /etc/systemd/system -lname '*/systemd/system/reprosign-*' -delete
fi
# Give the HSM backups to root, so that a later user with the same id cannot read them.
if [ -d /var/lib/reprosign-hsm-backup ]; then
	chown -hR 0:0 /var/lib/reprosign-hsm-backup
fi
for user in bus coordinator dashboard hsm-backup monitor nats rebuilder-1 signer witness; do
	# dpkg may already have removed the package that contains userdel.
	if getent passwd "reprosign-$user" && command -v userdel; then
		userdel "reprosign-$user"
	fi
done >/dev/null
if [ -d /etc/reprosign ]; then
	find /etc/reprosign -depth -type d -empty -delete
fi
if [ -d /etc/reprosign ]; then
	echo "Your settings and keys are still in /etc/reprosign. Delete the directory if you do not need them."
fi
