//go:build long

package guides_test

import (
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"math/big"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The thief has all three keys and controls the web server. Each forgery offers the package loot.
const (
	asThief = "export GNUPGHOME=/home/thief\n" + withoutReprosign

	forgeForApt = `mkdir -p loot/DEBIAN forged/dists/stable/main/binary-all
printf '%s\n' 'Package: loot' 'Version: 1' 'Architecture: all' 'Maintainer: Thief' 'Description: none' >loot/DEBIAN/control
dpkg-deb -Zgzip --build loot forged/loot.deb
(cd forged && apt-ftparchive packages . >dists/stable/main/binary-all/Packages)
apt-ftparchive release -o APT::FTPArchive::Release::Suite=stable -o APT::FTPArchive::Release::Codename=stable \
	-o APT::FTPArchive::Release::Origin=log.example.org forged/dists/stable >Release
gpg --batch --local-user $apt_index --clearsign <Release >forged/dists/stable/InRelease
`
	forgeForRPM = "pack loot 1 $package forged\nindex $rpm_index forged\n"
)

// forgeryKeys has the fingerprints of the keys that sign the parts of a forged repository.
type forgeryKeys struct{ packages, aptIndex, rpmIndex string }

func TestLongCustomersRefuseAStolenKeyAfterTheStepsOnThePage(t *testing.T) {
	t.Parallel()
	s := newClockedVendor(t, firstDay)
	s.followQuickStart(t)
	all := s.newCustomers(t)
	all.install(t, s.page(t), s.version())

	stolen := s.copyKeys(t)
	s.whileForged(t, stolen, func() { all.each(t, installLoot) })

	s.replaceStolenKeys(t)
	page := s.page(t)
	forRPM := all.using("dnf", "zypper")
	forRPM.each(t, func(c *customer) error { return c.run(page.folded(t, "stolen-key-rpm")) })
	all.each(t, func(c *customer) error { return c.run(page.installLines(t, c.packageManager)) })
	all.upgrade(t, s.version())

	// With the new keys, a forgery can have one stolen signature among good signatures.
	current := s.copyKeys(t)
	s.whileForged(t, current, func() { all.each(t, installLoot) })
	s.whileForged(t, forgeryKeys{current.packages, stolen.aptIndex, stolen.rpmIndex}, func() { all.each(t, refuseLoot) })
	s.whileForged(t, forgeryKeys{current.packages, current.aptIndex, stolen.packages}, func() { forRPM.each(t, refuseLoot) })
	s.whileForged(t, forgeryKeys{stolen.packages, current.aptIndex, current.rpmIndex}, func() { forRPM.each(t, refuseLoot) })

	s.advanceDays(t, 1)
	s.releaseTo(t, all)
}

// lootCommands returns the commands that install the thief's package, and the command that removes it.
func lootCommands(c *customer) (install, remove string) {
	if c.program == "apt" {
		return "apt-get update || true\napt install loot\n", "dpkg --purge loot"
	}
	return c.program + " install loot\n", "rpm --erase loot"
}

// installLoot shows that nothing but its keys can make a forgery fail.
func installLoot(c *customer) error {
	install, remove := lootCommands(c)
	return c.run(install + remove)
}

func refuseLoot(c *customer) error {
	install, _ := lootCommands(c)
	return c.refuse(install)
}

// whileForged calls visit while the web server has a forged repository in place of the vendor's repository.
// Before that, a day passes, so that the clients' caches expire.
func (s *clockedVendor) whileForged(t *testing.T, keys forgeryKeys, visit func()) {
	t.Helper()
	s.advanceDays(t, 1)
	variables := fmt.Sprintf("package=%s apt_index=%s rpm_index=%s\n", keys.packages, keys.aptIndex, keys.rpmIndex)
	s.server.Run(t, asThief+variables+forgeForApt+forgeForRPM)
	s.server.Run(t, "mv "+vendorRepository+" honest\nmv forged "+vendorRepository)
	visit()
	s.server.Run(t, "rm -r "+vendorRepository+"\nmv honest "+vendorRepository)
}

// copyKeys gives the thief's gpg the current keys from the soft HSM, whose file is not encrypted.
func (s *clockedVendor) copyKeys(t *testing.T) forgeryKeys {
	t.Helper()
	var hsm struct {
		Keys map[string]map[string]struct{ Secret []byte } // by namespace and name
	}
	data, err := os.ReadFile(s.home("reprosign/state/softhsm/keys.json"))
	testkit.Check(t, err)
	testkit.Check(t, json.Unmarshal(data, &hsm))

	copyKey := func(use string) string {
		t.Helper()
		s.server.Run(t, asThief+"gpg --batch --import "+s.certificate(use))
		show := "gpg --with-colons --with-keygrip --show-keys " + s.certificate(use) + ` | awk -F: '/^(fpr|grp):/ { print $10 }'`
		fingerprint, keygrip, _ := strings.Cut(strings.TrimSpace(s.server.Run(t, asThief+show)), "\n")
		key := agentKey(t, hsm.Keys["example"][s.keys[use]].Secret)
		testkit.Check(t, os.MkdirAll(s.home("thief/private-keys-v1.d"), 0o700))
		testkit.Check(t, os.WriteFile(s.home("thief/private-keys-v1.d", keygrip+".key"), key, 0o600))
		return fingerprint
	}
	return forgeryKeys{copyKey(packageKey), copyKey(aptIndexKey), copyKey(rpmIndexKey)}
}

// agentKey converts a private key from PKCS #8 to the S-expression that gpg-agent stores.
func agentKey(t *testing.T, pkcs8 []byte) []byte {
	t.Helper()
	parsed, err := x509.ParsePKCS8PrivateKey(pkcs8)
	testkit.Check(t, err)
	if key, ok := parsed.(ed25519.PrivateKey); ok {
		return fmt.Appendf(nil, "(private-key (ecc (curve Ed25519) (flags eddsa) (q #40%x#) (d #%x#)))", key.Public(), key.Seed())
	}
	key, ok := parsed.(*rsa.PrivateKey)
	if !ok {
		t.Fatalf("the HSM has a key of type %T", parsed)
	}
	// libgcrypt requires p < q. With the other order, some of its signatures are wrong.
	primes := slices.SortedFunc(slices.Values(key.Primes), (*big.Int).Cmp)
	p, q := primes[0], primes[1]
	u := new(big.Int).ModInverse(p, q)
	return fmt.Appendf(nil, "(private-key (rsa (n #00%x#) (e #%06x#) (d #00%x#) (p #00%x#) (q #00%x#) (u #00%x#)))",
		key.N.Bytes(), key.E, key.D.Bytes(), p.Bytes(), q.Bytes(), u.Bytes())
}

// replaceStolenKeys revokes and replaces all keys, and releases a version. The repository drops the
// earlier versions, because their packages have the stolen key's signature.
func (s *clockedVendor) replaceStolenKeys(t *testing.T) {
	t.Helper()
	s.advanceDays(t, 1)
	for _, use := range []string{packageKey, aptIndexKey, rpmIndexKey} {
		old, next := s.addKey(t, use)
		s.run(t, strings.NewReplacer("OLD", old, "NEW", next, "ADMIN", firstAdmin).Replace(`rm -f revoked.asc
reprosign-signer key revoke OLD --reason compromised --out revoked.asc >signed.txt
cp revoked.asc OLD
reprosign policy edit --add-certificate NEW --beside revoked.asc --remove-certificate revoked.asc --key ADMIN --yes`))
	}
	s.release(t, "--keep=1")
}
