#!/bin/sh
# Runs after each installation and upgrade, on Debian, Fedora and Arch Linux. It creates users and
# directories. It starts no new service, but restarts the running services so that they use the new
# programs. It does not wait for the restarts, because a rebuilder may first finish its builds.
set -e
systemd-sysusers reprosign.conf
systemd-tmpfiles --create reprosign.conf
reprosign upgrade || true # it prints what to do; the services keep working even if it fails
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
	systemctl --no-block try-restart 'reprosign-*.service'
fi
