#!/bin/sh
# Runs after the files of reprosign-verify are removed. Its hooks do nothing without the program, and
# stay, so that the checks resume when it is installed again. Only dpkg --purge removes them.
set -e
if [ "${1-}" = purge ]; then
	rm -f /etc/apt/apt.conf.d/00-reprosign-verify /etc/apt/apt.conf.d/00-reprosign-verify-download
	rm -f /usr/share/libalpm/hooks/00-reprosign-verify.hook
	rm -rf /var/lib/reprosign-verify
fi
