package backup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestARestoreCarriesOverTheRevocationsThatAreInForce(t *testing.T) {
	t.Parallel()
	revoke := func(name string) (plain, revoked *openpgp.Published, alone []byte) {
		c := evidencetest.Certify(t, name)
		alone = testkit.Must(openpgp.Revoke(c, evidencetest.Ed25519("openpgp "+name), openpgp.Revocation{Created: c.KeyCreated(), Reason: openpgp.Compromised}))
		plain = testkit.Must(openpgp.ParsePublished(c.Binary()))
		return plain, testkit.Must(plain.Merge(alone)), alone
	}
	plain, revoked, alone := revoke("Own")
	_, stranger, _ := revoke("Stranger")
	const published, prepared = 0o644, 0o600
	for name, test := range map[string]struct {
		file    string
		content []byte
		mode    os.FileMode
		want    int
	}{
		"a keyring in the evidence":         {"evidence/keys/stable.pgp", append(stranger.Binary(), revoked.Binary()...), published, 1},
		"the description of a key":          {"evidence/keys/key.txt", append([]byte("Signing key\n\n"), revoked.Armor()...), published, 1},
		"a Web Key Directory":               {"evidence/example.org/hu/name", revoked.Binary(), published, 1},
		"the export with the trust file":    {"export/primary-keys/key.asc", revoked.Armor(), published, 1},
		"a file that the backup overwrites": {"machine/certificates/stable.asc", revoked.Armor(), prepared, 1},
		"a stranger's key":                  {"evidence/stranger.asc", stranger.Armor(), published, 0},
		"a revocation certificate alone":    {"evidence/revocation.asc", alone, published, 0},
		"a prepared certificate":            {"evidence/revoked.asc", revoked.Armor(), prepared, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newParty(t, "signer", "policy = 'DIR/policy.json'\nstate = 'DIR/state/signer'\n[[certificate]]\nfile = 'DIR/certificates/stable.asc'\nkey = 'stable'\n")
			put(t, filepath.Join(f.Dir, "certificates/stable.asc"), plain.Armor())
			put(t, filepath.Join(f.Dir, "state/signer", signingkey.RecordFile), nil)
			backup := testkit.Must(Write(t.Context(), f.Options)).File
			top := t.TempDir()
			testkit.Check(t, os.Mkdir(filepath.Join(top, "evidence"), 0o700))
			testkit.Check(t, os.MkdirAll(filepath.Join(top, "machine/private"), 0o700))
			testkit.Check(t, os.Chmod(put(t, filepath.Join(top, test.file), test.content), test.mode))
			r, err := Restore(t.Context(), backup, RestoreOptions{
				Dir: filepath.Join(top, "machine"), Evidence: []string{filepath.Join(top, "evidence")}, Note: t.Logf, Hint: t.Logf, Warn: t.Logf,
				Identities: []string{put(t, filepath.Join(top, "identity"), []byte(f.identity.String()))},
				Trust:      []string{put(t, filepath.Join(top, "export/trust.json"), testkit.Must(f.world.Envelope.Encode()))},
			})
			testkit.Check(t, err)
			if len(r.Revocations) != test.want {
				t.Errorf("the restore lists %d revocations, want %d", len(r.Revocations), test.want)
			}
			if known := signingkey.Revocations(r.SigningKeys(), signingkey.State(r.Data.Signer)); len(known) != test.want {
				t.Errorf("the signer knows %d revocations, want %d", len(known), test.want)
			}
		})
	}
}
