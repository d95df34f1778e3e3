#!/bin/sh
# Runs after each installation and upgrade, on Debian, Fedora and Arch Linux. It creates users and
# directories. It starts nothing: only processes that run already are restarted, with the new
# programs. Nobody waits for them, because a rebuilder may first finish its builds.
set -e
systemd-sysusers reprosign.conf
systemd-tmpfiles --create reprosign.conf
reprosign upgrade || true # it says what to do, and the services keep working
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
	systemctl --no-block try-restart 'reprosign-*.service'
fi
