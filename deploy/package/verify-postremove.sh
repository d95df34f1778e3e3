#!/bin/sh
# Runs after the files of reprosign-verify are removed. The hooks for apt and pacman stay, so that the
# checks resume when the package is installed again. They do nothing without the program. Only
# dpkg --purge removes them.
set -e
if [ "${1-}" = purge ]; then
	rm -f /etc/apt/apt.conf.d/00-reprosign-verify /etc/apt/apt.conf.d/00-reprosign-verify-download
	rm -f /usr/share/libalpm/hooks/00-reprosign-verify.hook
	rm -rf /var/lib/reprosign-verify
fi
