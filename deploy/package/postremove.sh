#!/bin/sh
# Runs after the files are removed. Settings, keys, backups and state stay, even after dpkg --purge,
# because they may be the only copy of the keys, the log and the promises of a signer or a witness.
# The users stay too, because they own these files.
set -e
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
if [ "${1-}" != purge ]; then
	exit 0
fi
# Remove what the rebuilders can download or build again. Their spools record their votes.
rm -rf /run/reprosign
for rebuilder in /var/lib/reprosign-rebuilder/* /var/lib/reprosign-rebuilders/*; do
	rm -rf "$rebuilder/work" "$rebuilder/cache" "$rebuilder/packages"
done
# Remove the links that `systemctl enable` created.
if [ -d /etc/systemd/system ]; then
	find /etc/systemd/system -lname '*/systemd/system/reprosign-*' -delete
fi
if [ -d /etc/reprosign ]; then
	find /etc/reprosign -depth -type d -empty -delete
fi
if [ -d /etc/reprosign ]; then
	echo "Your settings, keys and data are still in /etc/reprosign and /var/lib/reprosign-*. Delete them if you do not need them."
fi
