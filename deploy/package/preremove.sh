#!/bin/sh
# Runs before the files are removed or replaced. The first argument says why: dpkg passes words, rpm
# the number of versions that remain, pacman the version. An upgrade does not stop anything.
set -e
case ${1-} in
upgrade | failed-upgrade | 1) ;;
*)
	if [ -d /run/systemd/system ]; then
		systemctl stop 'reprosign-*.timer' 'reprosign-*.service'
	fi
	;;
esac
