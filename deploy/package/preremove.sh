#!/bin/sh
# Runs before the files are removed or replaced. The first argument says why: dpkg passes a word such as
# "upgrade", rpm passes the number of versions that remain, and pacman passes the version. An upgrade
# does not stop anything.
set -e
case ${1-} in
upgrade | failed-upgrade | 1) ;;
*)
	if [ -d /run/systemd/system ]; then
		systemctl stop 'reprosign-*.timer' 'reprosign-*.service'
	fi
	;;
esac
