#!/bin/sh
# Runs after the files are removed. Settings, keys, state and users stay, so that reprosign continues
# when it is installed again. Only dpkg --purge removes what the package and its programs made. What
# people put into /etc/reprosign stays even then, because nobody else may have a copy of the keys. So do
# the backups in /var/lib/reprosign-backup and /var/lib/reprosign-hsm-backup.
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
# The links of `systemctl enable`.
if [ -d /etc/systemd/system ]; then
	find /etc/systemd/system -lname '*/systemd/system/reprosign-*' -delete
fi
# The next user with the same id must not get them.
if [ -d /var/lib/reprosign-hsm-backup ]; then
	chown -hR 0:0 /var/lib/reprosign-hsm-backup
fi
for user in bus coordinator dashboard hsm-backup monitor nats rebuilder-1 signer witness; do
	# dpkg may have removed the package with userdel by now.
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
