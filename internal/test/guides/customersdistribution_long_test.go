//go:build long

package guides_test

import (
	"strings"
	"testing"
)

// withoutReprosign defines shell functions that make an rpm repository with the usual tools, and with the keys
// in $GNUPGHOME:
//
//	pack NAME VERSION KEY DIR  builds a package, signs it, and puts it into DIR
//	index KEY DIR              writes and signs the index of DIR
//
// Each package provides what dnf and zypper expect of a system.
const withoutReprosign = `mkdir -p -m 700 "$GNUPGHOME"
echo disable-dirmngr >"$GNUPGHOME/gpg.conf"
trap 'gpgconf --kill all' EXIT
pack() {
	printf '%s\n' "Name: $1" "Version: $2" 'Release: 1' 'Summary: none' 'License: none' 'BuildArch: noarch' \
		'Provides: /bin/sh glibc system-release(releasever) = 1' %description %files >/srv/pack.spec
	rpmbuild --quiet -bb --define '_topdir /srv/pack' /srv/pack.spec
	rpmsign --addsign --define '__gpg /usr/bin/gpg' --define "_gpg_name $3" /srv/pack/RPMS/noarch/*.rpm
	mkdir -p "$4"
	mv /srv/pack/RPMS/noarch/*.rpm "$4"
}
index() {
	createrepo_c --quiet "$2"
	gpg --batch --yes --local-user "$1" --armor --detach-sign "$2/repodata/repomd.xml"
}
`

// publishDistribution makes the repository from which dnf and zypper get the rest of their system.
const publishDistribution = "export GNUPGHOME=/srv/distribution\n" + withoutReprosign + `
gpg --batch --passphrase '' --quick-generate-key distribution@example.org rsa2048 sign never
pack base 1 distribution@example.org www/distribution
pack editor 1 distribution@example.org www/distribution
index distribution@example.org www/distribution
gpg --armor --export >www/distribution/key.asc`

// addDistribution returns the commands that give dnf or zypper the repository of [publishDistribution].
func addDistribution(program string) string {
	dir := map[string]string{"dnf": "/etc/yum.repos.d", "zypper": "/etc/zypp/repos.d"}[program]
	return strings.NewReplacer("DIR", dir, "URL", "https://"+vendorHost+"/distribution").Replace(`mkdir -p DIR
curl -fsS -o /etc/distribution.asc URL/key.asc
rpm --import /etc/distribution.asc
curl -fsSO URL/base-1-1.noarch.rpm
rpm --install base-1-1.noarch.rpm
printf '%s\n' [distribution] name=distribution baseurl=URL gpgkey=file:///etc/distribution.asc \
	gpgcheck=1 repo_gpgcheck=1 pkg_gpgcheck=1 >DIR/distribution.repo`)
}

// This test is the reason why [packageManagers] lacks the zypper of unstable: libzypp does not understand
// how rpm 6 reports a good signature. When the test fails, add that zypper to the list, and delete the test.
func TestLongZypperOfUnstableRefusesPackagesFromRpmsignToo(t *testing.T) {
	t.Parallel()
	s := newClockedVendor(t, firstDay)
	const install = "zypper install editor"
	if err := s.newCustomer(t, packageManager{"zypper", "trixie", zypperTimer}).run(install); err != nil {
		t.Fatalf("zypper of trixie refuses the package: %v", err)
	}
	printed, err := s.newCustomer(t, packageManager{"zypper", "unstable", zypperTimer}).try(install)
	t.Log(printed)
	if err == nil {
		t.Fatal("zypper of unstable installs the package")
	}
	if !strings.Contains(printed, "Signature verification failed") {
		t.Error("zypper of unstable fails for another reason")
	}
}
