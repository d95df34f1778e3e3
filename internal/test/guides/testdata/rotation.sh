# The steps of TestLongEarlierReleasesVerifyThroughTwoRotations. Each check_ function works on the
# release $version, whose files must be signed by the key number $key from the exported $keyring.

dashboard=http://127.0.0.1:8080
admin_key=reprosign/private/admin/example.pem
keys='releases releases.apt releases.core releases_approved'

set_up() {
	reprosign suite add releases --git --key-type rsa4096 --yes
	reprosign policy edit --suite releases --rpm-headers on --key $admin_key --yes
	reprosign index add apt --suite releases --repository apt --key $admin_key --yes
	reprosign index add core --suite releases --repository pacman --key $admin_key --yes
	reprosign approvals enable --suite releases --files --tags --yes
	export_trust 0
	git config --global user.name Maintainer
	git config --global user.email maintainer@example.org
	git init -q hello
	cat >hello/.reprosign.yaml <<'END'
name: hello
command: |
  v=$REPROSIGN_VERSION
  umask 022
  mkdir -p deb/DEBIAN
  printf 'Package: hello\nVersion: %s\nArchitecture: all\nMaintainer: M <m@example.org>\nDescription: greets\n' $v >deb/DEBIAN/control
  dpkg-deb --root-owner-group --build deb hello_${v}_all.deb
  printf 'pkgname = hello\npkgbase = hello\npkgver = %s-1\narch = any\nsize = 1\n' $v >.PKGINFO
  tar --zstd --mtime=@0 --owner=0 --group=0 -cf hello-$v-1-any.pkg.tar.zst .PKGINFO
  printf 'Name: hello\nVersion: %s\nRelease: 1\nSummary: greets\nLicense: MIT\nBuildArch: noarch\n%%description\n%%files\n' $v >hello.spec
  rpmbuild -bb --nodeps hello.spec --define "_topdir $PWD/rpm" --define "_tmppath $PWD/rpm/tmp" \
    --define '_buildhost reproducible' --define 'use_source_date_epoch_as_buildtime 1'
outputs: ['*.deb', '*.zst', rpm/RPMS/*/*.rpm]
END
	git -C hello add .
}

# export_trust exports into trust, and keeps a copy for the users who stay at stage $1.
export_trust() {
	reprosign trust export --dir trust
	cp -r trust trust-$1
}

# certificate prints the file of key number $2 for the use $1.
certificate() {
	case $2 in
	1) echo reprosign/certificates/$1.asc ;;
	*) echo reprosign/certificates/$1-$2.asc ;;
	esac
}

begin_rotation() {
	for use in $keys; do
		case $use in
		releases) flags='--key-type rsa4096' ;;
		releases_approved) flags=--approved ;;
		*) flags= ;;
		esac
		reprosign signer add-key $use-$2 $flags --user-id 'Example <packages@example.org>'
		reprosign policy edit --add-certificate $(certificate $use $2) --beside $(certificate $use $1) --key $admin_key --yes
	done
}

end_rotation() {
	for use in $keys; do
		reprosign policy edit --remove-certificate $(certificate $use $1) --without-keyring --key $admin_key --yes
	done
}

submit() { reprosign submit hello@v$1 --suite releases --no-environment --wait --timeout 2m --out $2; }

tag_and_submit() {
	git -C hello commit -q --allow-empty -m $1
	git -C hello tag -am $1 v$1
	submit $1 saved/$1
}

# release publishes version $1, and then $1.1 for a rollback to take back. It also has a file and a
# tag signed by approval.
release() {
	for v in $1 $1.1; do
		tag_and_submit $v
		reprosign publish apt --index apt saved/$v/*.deb
		reprosign publish core --index core saved/$v/*.zst
	done
	tag_and_submit $1.2
	echo $1 >image-$1
	reprosign approve image-$1 --suite releases --reason test --key $admin_key --trust trust/trust.json --out file-$1.json
	(cd hello && reprosign approve --tag approved-$1 --commit HEAD --suite releases --reason test --key ../$admin_key --trust ../trust/trust.json --out ../tag-$1.json)
	sign_approved $1
}

sign_approved() {
	reprosign sign file-$1.json image-$1
	(cd hello && reprosign sign ../tag-$1.json)
}

# verify verifies with the newest trust file, and with each earlier one.
verify() {
	for trust in /home/trust-*/trust.json; do
		reprosign-verify "$@" --trust $trust
	done
}

gpg() { command gpg --batch --no-autostart --disable-dirmngr "$@"; }
fingerprint() { gpg --with-colons --show-keys $(certificate releases $key) | awk -F: '/^fpr/ { print $10; exit }'; }
release_id() { basename saved/$version/*.evidence.json .evidence.json; }
digest() { sha256sum <$1 | cut -c -64; }

# verify_signature has gpgv verify the signature $1 over the file $2.
verify_signature() { gpgv --status-fd 1 --keyring ./$keyring $1 $2 | grep "VALIDSIG $(fingerprint)"; }

verify_out() {
	verify_signature out/*.deb.asc out/*.deb
	verify out/*.deb out/*.evidence.json
}

check_fetch() {
	reprosign fetch hello=$version --out out
	verify_out
	verify_signature out/*.zst.sig out/*.zst
}

# check_submit always wants a current key, because submit requests a new release if an rpm package
# lacks a signature. So it has a version of its own, which the other checks do not use.
check_submit() {
	submit $version.2 out
	gpgv --keyring ./trust/releases.pgp out/*.deb.asc out/*.deb
	reprosign attach --dir out
	verify --dir out
	verify_rpm trust/releases.asc
}

check_wait() {
	cp -r saved/$version out
	reprosign wait out/*.deb --out out
	verify_out
	rm -r out
	mkdir out
	cp saved/$version/*.deb* saved/$version/*.json out
	reprosign wait out --evidence out
	verify_out
}

check_attach() {
	reprosign fetch hello=$version --out out
	reprosign attach out/*.rpm --out /srv/newest.rpm --force --trust trust/trust.json
	reprosign attach --dir out | grep $(fingerprint)
	cmp out/*.rpm /srv/newest.rpm
	verify --dir out
	verify_rpm ${keyring%.pgp}.asc
}

verify_rpm() {
	database=$(mktemp -d -p /srv)
	rpmkeys --dbpath $database --import $1
	rpmkeys --dbpath $database --define '_pkgverify_level all' -K out/*.rpm
}

# check_saved works with the files that were downloaded on the day of the release.
check_saved() {
	cp -r saved/$version out
	reprosign status $(release_id) | grep signed
	reprosign explain out/*.deb | grep signed
	reprosign evidence update out/*.evidence.json --dashboard $dashboard
	verify out/*.deb out/*.evidence.json
	reprosign evidence extract out/*.evidence.json --dir out/newest --trust trust/trust.json
	gpgv --keyring ./$keyring out/newest/*.deb.asc out/*.deb
	earlier=trust-$((version - 1))
	reprosign evidence extract out/*.evidence.json --dir out/earlier --trust $earlier/trust.json
	gpgv --keyring ./$earlier/releases.pgp out/earlier/*.deb.asc out/*.deb
}

check_dashboard() {
	mkdir out
	deb=hello_${version}_all.deb
	cp saved/$version/$deb out
	curl -fsS -o out/$deb.asc $dashboard/releases/$(release_id)/signatures/$(fingerprint)/$deb.asc
	curl -fsS -o out/$deb.evidence.json $dashboard/api/v1/releases/$(release_id)/evidence
	verify_out
	curl -fsS $dashboard/api/v1/artifacts/$(digest out/$deb)/evidence | cmp - out/$deb.evidence.json
}

check_approvals() {
	sign_approved $version
	verify image-$version --accept-approved
	(cd hello && reprosign verify --tag approved-$version --accept-approved --trust ../trust/trust.json)
	find trust/approved -name releases.pgp -exec cat {} + >/srv/approved.pgp
	gpgv --keyring /srv/approved.pgp image-$version.asc image-$version
	approval=$(payload_digest <file-$version.json)
	curl -fsS $dashboard/api/v1/approvals/$approval/evidence | cmp - image-$version.evidence.json
}

# payload_digest prints the id of a signed statement.
payload_digest() { grep -o '"payload":"[^"]*' | cut -d '"' -f 4 | base64 -d | sha256sum | cut -c -64; }

check_repositories() {
	reprosign index sign apt/dists/releases/Release
	verify apt/dists/releases/InRelease apt/dists/releases/InRelease.evidence.json
	reprosign publish apt --index apt
	reprosign publish core --index core
	download_as_clients $version.1 trust
	download_as_clients $version.1 trust-$((version - 1))

	reprosign rollback hello --dir apt --index apt --reason test --key $admin_key
	reprosign rollback hello --dir core --index core --reason test --key $admin_key
	download_as_clients $version trust

	rm -r apt core
	reprosign publish apt --index apt --restore --yes
	reprosign publish core --index core --restore --yes
	download_as_clients $version trust

	reprosign log verify $dashboard --trust trust/trust.json
}

# download_as_clients has apt and pacman download version $1 with the keys of the export $2, and
# verifies the evidence that the repositories serve.
download_as_clients() {
	client=$(mktemp -d -p /srv)
	download_with_apt $2
	download_with_pacman $2
	verify apt/dists/releases/InRelease apt/dists/releases/InRelease.evidence.json
	verify_served apt $client/hello_$1_all.deb
	verify_served core $client/hello-$1-1-any.pkg.tar.zst
}

verify_served() {
	cmp $1/reprosign/releases/trust.json trust/trust.json
	verify $2 $1/reprosign/releases/*/$(digest $2).json
}

download_with_apt() (
	cd $client
	mkdir -p etc/apt var/lib/apt/lists/partial
	cp /home/$1/releases.apt.pgp key.gpg
	echo "deb [signed-by=$client/key.gpg] copy:/home/apt releases main" >etc/apt/sources.list
	printf 'Dir "%s";\nDir::State::status "/dev/null";\nAPT::Sandbox::User "root";\n' $client >apt.conf
	export APT_CONFIG=$client/apt.conf
	apt-get update --error-on=any
	apt-get download hello
)

download_with_pacman() (
	cd $client
	mkdir -m 700 gpg db
	printf 'disable-dirmngr\nno-autostart\n' >gpg/gpg.conf
	touch gpg/pubring.gpg
	gpg --homedir gpg --import /home/$1/releases.core.pgp /home/$1/releases.pgp
	gpg --homedir gpg --with-colons --list-keys | awk -F: '/^fpr/ { print $10 ":6:" }' >owners
	gpg --homedir gpg --import-ownertrust owners
	printf '[options]\nArchitecture = auto\n[core]\nSigLevel = Required\nServer = file:///home/core\n' >pacman.conf
	pacman --config pacman.conf --dbpath $client/db --cachedir $client --gpgdir $client/gpg --logfile log --noconfirm -Syw hello
)
