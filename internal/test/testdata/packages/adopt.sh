#!/bin/bash
# Follows steps 1 to 3 of the adoption guide that the package itself contains, and then uses the repository
# with apt. One machine is both the server and CI, as the guide allows for a first try.
set -eu
export DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C.UTF-8
apt-get install -y --no-install-recommends /packages/new.deb
HOME=$(mktemp -d -p /srv)
export HOME
chmod 755 "$HOME"
cd
# Without the keys of Debian's archives, which nobody here could reach, builds use what is installed.
mount -t tmpfs none /usr/share/keyrings

# build VERSION is the vendor's usual build.
build() (
	mkdir -p "hello-$1/debian/source"
	cd "hello-$1"
	echo '3.0 (native)' >debian/source/format
	cat >debian/changelog <<-END
		hello ($1) trixie; urgency=medium

		  * New.

		 -- A <a@example.org>  Thu, 01 Jan 2026 12:00:00 +0000
	END
	cat >debian/control <<-END
		Source: hello
		Section: misc
		Priority: optional
		Maintainer: A <a@example.org>
		Rules-Requires-Root: no

		Package: hello
		Architecture: all
		Description: greets
	END
	install /dev/stdin debian/rules <<-END
		#!/usr/bin/make -f
		build build-arch build-indep binary-arch:
		clean: ; rm -rf debian/tmp debian/files
		binary binary-indep: ; install -d debian/tmp/DEBIAN && dpkg-gencontrol && dpkg-deb --root-owner-group --build debian/tmp ..
	END
	dpkg-buildpackage -us -uc
)

# commands prints a line for each command of the steps: the name of its machine, and the command.
commands() {
	sed -n '/^## 1\./,/^## 4\./p' /usr/share/doc/reprosign/docs/start/adopt.md |
		sed -e ':more' -e '/\\$/ { N; s/\\\n *//; b more }' -e 's/192\.0\.2\.1/127.0.0.1/g' |
		awk '/^```/ { machine = $2; next } machine && !/^#/ { print machine, $0 }'
}

# await COMMAND repeats a command until it succeeds.
await() { timeout 180 sh -c "until $1; do sleep 0.2; done" >/dev/null 2>&1; }

build 1.0 >builds.log 2>&1
build 1.1 >>builds.log 2>&1
mkdir -m 700 .gnupg
echo disable-dirmngr >.gnupg/gpg.conf
gpg --quiet --batch --passphrase '' --quick-generate-key 'Example <packages@example.org>' ed25519 sign 2y
gpg --export >users.gpg

trap 'cat server.log' EXIT
while read -r machine command <&3; do
	echo "$machine\$ $command"
	touch "$machine.env"
	case $command in
	'reprosign run '*)
		sh -c "exec $command" >server.log 2>&1 &
		server=$!
		await 'grep "all processes are ready" server.log'
		;;
	'export '*) echo "$command" >>"$machine.env" ;;
	# The reader confirms these at a terminal.
	'reprosign policy edit '* | 'reprosign index rule '*) bash -ec ". ./$machine.env; $command --yes" ;;
	'reprosign publish '*)
		await ". ./$machine.env && reprosign list" # the bus loads a policy a moment after it is in force
		;&
	*) bash -e -o pipefail -c ". ./$machine.env; $command" ;;
	esac
done 3< <(commands)

# The users' apt accepts the repository with the key that it has always had.
mkdir -p lists/partial downloads
echo "deb [signed-by=$HOME/users.gpg] file:$HOME/apt trixie main" >sources.list
apt=(apt-get -o "Dir::Etc::SourceList=$HOME/sources.list" -o Dir::Etc::SourceParts=/dev/null -o "Dir::State::Lists=$HOME/lists")
"${apt[@]}" --error-on=any update
(cd downloads && "${apt[@]}" download hello)
cmp downloads/hello_1.1_all.deb hello_1.1_all.deb

kill "$server"
wait "$server"
gpgconf --kill all
umount /usr/share/keyrings
