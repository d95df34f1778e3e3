//go:build e2e

package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	gocrypto "github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// vendor has an old key, and in gpg's directory a repository for apt and one for pacman.
type vendor struct{ signertest.OldKey }

// inThePast has functions for the history of a key. Each takes a year first.
const inThePast = `at() { year=$1; shift; gpg --faked-system-time "${year}0101T000000!" $digest "$@"; }
sha1() { digest='--cert-digest-algo SHA1 --allow-weak-key-signatures'; }
create() { at $1 --quick-generate-key old@example.org $2 $3 $4; key=$(gpg --with-colons -k | grep -m1 ^fpr | cut -d: -f10); }
add() { at $1 --quick-add-key $key $2 sign $3; }
sign() { at $1 --digest-algo SHA256 --output earlier.sig --detach-sign Release; }
`

func newVendor(t *testing.T, history string) vendor {
	t.Helper()
	v := vendor{signertest.OldKey{Home: signertest.GPGHome(t)}}
	signertest.Write(t, v.path("gpg.conf"), "disable-dirmngr\nbatch\nno-tty\npinentry-mode loopback\npassphrase-file /dev/null\n")
	testkit.Check(t, v.shell(t, repositories+"\n"+inThePast+history+"\ngpg --armor --export >old.asc"))
	v.ReloadFingerprints(t)
	return v
}

func (v vendor) path(name string) string { return filepath.Join(v.Home, name) }

func (v vendor) shell(t *testing.T, script string, arguments ...string) error {
	t.Helper()
	if out, err := signertest.Tool(t, "dash", v.Home, "sh", append([]string{"-ec", "cd $GNUPGHOME\n" + script, "sh"}, arguments...)...); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return nil
}

// refusal returns why an export is not imported.
func (v vendor) refusal(t *testing.T, export string) string {
	t.Helper()
	i := newImport(t, v.OldKey, v.Export(t, export))
	_, err := i.run(t)
	if err == nil {
		t.Fatal("the key was imported")
	}
	i.isUntouched(t)
	return err.Error()
}

// repair runs the commands in a refusal.
func (v vendor) repair(t *testing.T, refusal string) {
	t.Helper()
	_, commands, _ := strings.Cut(refusal, "secret is:\n")
	commands, _, found := strings.Cut(commands, "\nThen ")
	if !found {
		t.Fatalf("no commands in: %s", refusal)
	}
	testkit.Check(t, v.shell(t, commands))
}

// move imports the key and signs the repositories, which all clients must accept with the
// certificate that it returns.
func (v vendor) move(t *testing.T) string {
	t.Helper()
	i := newImport(t, v.OldKey, v.Export(t, "--export-secret-keys"))
	_, err := i.run(t)
	testkit.Check(t, err)
	signertest.Write(t, v.path("Release.gpg"), string(openpgp.Armor(i.sign(t, []byte(signertest.Content(v.path("Release")))))))
	signertest.Write(t, v.path("main.db.sig"), string(i.sign(t, []byte(signertest.Content(v.path("main.db"))))))
	for _, client := range []string{aptClient, pacmanClient, gpgvClient, sqvClient} {
		testkit.Check(t, v.shell(t, client, i.out, v.Fingerprints[0]))
	}
	return i.out
}

// More clients like [aptClient].
const (
	gpgvClient = `gpg --dearmor <"$1" >keyring.pgp; gpgv --keyring ./keyring.pgp Release.gpg Release`
	sqvClient  = `sqv --keyring "$1" Release.gpg Release`
	rpmImport  = `rpmkeys --dbpath "$(mktemp -d -p "$PWD")" --import "$1"`
)

func TestE2EThePrintedCommandsRepairAnOldKeyAndKeepItsEarlierSignatures(t *testing.T) {
	for name, test := range map[string]struct {
		history string
		expired bool
	}{
		"expired":                       {"create 2016 ed25519 sign 2y; sign 2017", true},
		"expired, with a later user id": {"create 2016 ed25519 sign 3y; sign 2017; at 2018 --quick-add-uid $key second@example.org", true},
		"expired subkey":                {"create 2015 ed25519 cert never; add 2016 ed25519 2y; sign 2017", true},
		"both expired":                  {"create 2015 ed25519 cert 3y; add 2016 ed25519 2y; sign 2017", true},
		"SHA-1":                         {"sha1; create 2016 rsa3072 sign never; sign 2017", false},
		"SHA-1 with an end":             {"sha1; create 2016 rsa3072 sign 60y; sign 2017", false},
		"SHA-1, expired":                {"sha1; create 2016 rsa3072 sign 2y; sign 2017", true},
		"SHA-1 subkey":                  {"sha1; create 2014 rsa3072 cert 9y; add 2015 rsa3072 never; at 2016 --quick-set-expire $key never; sign 2017", false},
	} {
		t.Run(name, func(t *testing.T) {
			v := newVendor(t, test.history)
			refusal := v.refusal(t, "--export-secret-keys")
			if _, err := signingkey.ReadExistingCertificate(v.path("old.asc"), ""); err == nil || !strings.Contains(err.Error(), "--quick-set-expire "+v.Fingerprints[0]) {
				t.Errorf("the certificate alone: got %v", err)
			}
			v.repair(t, refusal)
			repaired := v.move(t)
			if got := signertest.Certificate(repaired).Fingerprint(); got != v.Fingerprints[len(v.Fingerprints)-1] {
				t.Errorf("key %s signs, which is not the old one", got)
			}
			testkit.Check(t, v.shell(t, rpmImport, repaired), v.shell(t, `sqv --keyring "$1" earlier.sig Release`, repaired))

			for client, accepts := range map[string]bool{sqvClient: false, pacmanClient: !test.expired, aptClient: !test.expired && !aptUsesSqv()} {
				if err := v.shell(t, client, "old.asc", v.Fingerprints[0]); (err == nil) != accepts {
					t.Errorf("with the old certificate, got error %v from:\n%s", err, client)
				}
			}
			keyRun(t, "merge", repaired, v.path("old.asc"))
			testkit.Check(t, v.shell(t, sqvClient, repaired))
			if end, _ := signertest.Certificate(repaired).Certificate().Expires(); !test.expired && !end.Equal(openpgp.ListKeys([]byte(signertest.Content(v.path("old.asc"))))[0].Expires) {
				t.Errorf("the repair has changed the expiry to %v", end)
			}
		})
	}
}

func TestE2EThePrintedCommandsReplaceASubkeyThatCannotSign(t *testing.T) {
	revoked := newVendor(t, "create 2016 ed25519 cert never; add 2016 ed25519 never")
	revoked.RevokeSubkey(t, 1)
	for _, v := range []vendor{revoked, newVendor(t, "create 2016 ed25519 cert never; add 2016 nistp256/ecdsa never")} {
		v.repair(t, v.refusal(t, "--export-secret-keys"))
		v.move(t)
		if v.shell(t, aptClient, "old.asc") == nil {
			t.Error("apt does not need the new certificate")
		}
	}
}

func TestE2EARevokedOrUnsupportedPrimaryKeyGetsNoRepair(t *testing.T) {
	revoked := newVendor(t, "create 2016 ed25519 sign 1y")
	signertest.GPG(t, revoked.Home, "--import", revoked.Revocation(t))
	for _, v := range []vendor{revoked, newVendor(t, "create 2016 dsa1024 sign 1y")} {
		signertest.WantText(t, v.refusal(t, "--export-secret-keys"), "cannot be repaired")
	}
}

func TestE2EAnOfflineKeyIsImportedFromWhereItIs(t *testing.T) {
	v := newVendor(t, "create 2016 ed25519 sign never")
	signertest.WantText(t, v.refusal(t, "--export-secret-subkeys"), "kept offline")
	v.move(t)
	testkit.Check(t, v.shell(t, aptClient, "old.asc"))
}

func TestE2EOnlyAnOldRPMRefusesACertificateWithCriticalSubpackets(t *testing.T) {
	// go-crypto marks the expiry as critical.
	settings := &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA, KeyLifetimeSecs: uint32(year.Seconds())}
	var secret bytes.Buffer
	testkit.Check(t, testkit.Must(gocrypto.NewEntity("Old", "", "old@example.org", settings)).SerializePrivate(&secret, settings))
	file := filepath.Join(t.TempDir(), "secret")
	testkit.Check(t, os.WriteFile(file, secret.Bytes(), 0o600))
	var said strings.Builder
	testkit.Must(signingkey.ReadExisting(signingkey.ExistingSource{File: file})).Describe(&said)
	signertest.WantText(t, said.String(), "warning: rpm cannot import")

	v := newVendor(t, "gpg --import "+file)
	usesSequoia := v.shell(t, "ldd $(command -v rpmkeys) | grep sequoia") == nil
	if err := v.shell(t, rpmImport, v.move(t)); (err == nil) != usesSequoia {
		t.Errorf("rpm: got error %v", err)
	}
}
