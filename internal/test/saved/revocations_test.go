package saved

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/format/savedtext/savedtexttest"
	"github.com/reprosign/reprosign/internal/keys/revoked"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/keyhealth"
	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// gpgFiles returns each form in which gpg writes one certificate, and each form of its revocation.
func gpgFiles(t *testing.T) (certificates, revocations map[string]string) {
	t.Helper()
	key := signertest.NewOldKey(t, "", "ed25519", "cert", [2]string{"ed25519", "sign"})
	export := func(flag string) string { return signertest.Content(key.Export(t, flag, "--export")) }
	certificates = map[string]string{"binary": export("--no-armor"), "armored": export("--armor")}
	armored := key.Revocation(t)
	signertest.GPG(t, key.Home, "--output", armored+".bin", "--dearmor", armored)
	key.RevokeSubkey(t, 1)
	return certificates, map[string]string{
		"binary":         signertest.Content(armored + ".bin"),
		"armored":        signertest.Content(armored),
		"stored":         signertest.Content(filepath.Join(key.Home, "openpgp-revocs.d", key.Fingerprints[0]+".rev")),
		"binary subkey":  export("--no-armor"),
		"armored subkey": export("--armor"),
	}
}

func TestARevocationCountsHoweverItIsJoinedToItsCertificate(t *testing.T) {
	t.Parallel()
	certificates, revocations := gpgFiles(t)
	plain := testkit.Must(openpgp.ParsePublished([]byte(certificates["binary"])))
	for c, certificate := range certificates {
		for r, revocation := range revocations {
			t.Run(c+" certificate, "+r+" revocation", func(t *testing.T) { wantRevoked(t, plain, certificate+revocation) })
			t.Run(r+" revocation, "+c+" certificate", func(t *testing.T) { wantRevoked(t, plain, revocation+"\n"+certificate) })
		}
	}
}

func TestARevocationInUnreadableTextIsNeverSkippedSilently(t *testing.T) {
	t.Parallel()
	certificates, revocations := gpgFiles(t)
	certificate, revocation := certificates["armored"], revocations["armored"]
	plain := testkit.Must(openpgp.ParsePublished([]byte(certificate)))
	var contents []string
	for _, form := range savedtexttest.Refused(certificate + revocation) {
		contents = append(contents, form.Saved)
	}
	for _, form := range savedtexttest.Refused(revocation) {
		contents = append(contents, certificate+form.Saved)
	}
	for i, content := range contents {
		path := filepath.Join(t.TempDir(), "key.asc")
		signertest.Write(t, path, content)
		if held, err := keyhealth.ReadCertificate(path, nil); err == nil && !held.Revoked {
			t.Errorf("form %d: doctor misses the revocation", i)
		}
		if c, err := openpgp.ParsePublished([]byte(content)); err == nil && !listsRevocation(c.Binary()) {
			t.Errorf("form %d: a signer misses the revocation", i)
		}
		var search revoked.Search
		if search.ReadFile(path) == nil && len(search.Revocations([]string{plain.Certificate().Fingerprint()})) == 0 {
			t.Errorf("form %d: a restore misses the revocation", i)
		}
	}
}

// wantRevoked gives a file to each reader of certificates.
func wantRevoked(t *testing.T, plain *openpgp.Published, content string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "key.asc")
	signertest.Write(t, path, content)
	found := signingkey.Revocations([]signingkey.Key{{File: path}}, "")
	if _, ok := plain.WithRevocations(found).Revocation(); !ok {
		t.Error("a running signer misses the revocation")
	}
	held, err := keyhealth.ReadCertificate(path, nil)
	testkit.Check(t, err)
	if !held.Revoked {
		t.Error("doctor misses the revocation")
	}
	merged, err := plain.Merge([]byte(content))
	testkit.Check(t, err)
	if _, ok := merged.Revocation(); !ok {
		t.Error("a merge misses the revocation")
	}
	var search revoked.Search
	testkit.Check(t, search.ReadFile(path))
	if len(search.Revocations([]string{plain.Certificate().Fingerprint()})) == 0 {
		t.Error("a restore misses the revocation")
	}
	files, err := policyedit.ReadTagKeys([]string{path})
	testkit.Check(t, err)
	keys := files[0].Keys
	if !listsRevocation(keys[len(keys)-1].OpenPGP) {
		t.Error("the tag key lacks the revocation")
	}
}

func listsRevocation(certificate []byte) bool {
	return slices.ContainsFunc(openpgp.ListKeys(certificate), func(k openpgp.ListedKey) bool { return k.Revoked })
}

func TestARevocationInAKeyringGoesToItsOwnCertificate(t *testing.T) {
	t.Parallel()
	certificates, revocations := gpgFiles(t)
	other := string(evidencetest.Certify(t, "other").Binary())
	parts := testkit.Must(openpgp.SplitKeyring([]byte(certificates["armored"] + other + revocations["binary"])))
	if !listsRevocation(parts[0]) {
		t.Error("the revoked certificate lacks its revocation")
	}
	if string(parts[1]) != other {
		t.Error("the other certificate has changed")
	}
	if _, err := openpgp.ParsePublished([]byte(other + revocations["armored"])); err == nil {
		t.Error("the revocation of another key is ignored without an error")
	}
	if _, err := openpgp.SplitKeyring([]byte(revocations["stored"])); err == nil {
		t.Error("gpg's stored revocation is accepted by itself, in spite of its guard")
	}
}

func TestARevocationIsFoundBehindACertificateThatIsCutOff(t *testing.T) {
	t.Parallel()
	certificates, revocations := gpgFiles(t)
	for form, certificate := range certificates {
		for size := range len(certificate) {
			var found openpgp.Revocations
			found.Collect([]byte(certificate[:size] + revocations["armored"]))
			if !slices.ContainsFunc(found, func(s []byte) bool { return string(s) == revocations["binary"] }) {
				t.Fatalf("the revocation is lost behind %d bytes of the %s certificate", size, form)
			}
		}
	}
}
