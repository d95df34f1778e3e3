package signerd

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// installSubkeys returns a signer that has imported two subkeys of one primary key, as stable and lapsed.
func installSubkeys(t *testing.T, k signertest.OldKey, secretKey string) *installation {
	t.Helper()
	_, device := signertest.HSM(t)
	in := &signertest.Installation{Dir: t.TempDir()}
	signertest.Write(t, in.Path("admin"), signertest.AdministratorPassphrase)
	in.Settings = in.Path("signer.toml")
	in.Stable = in.Path("stable.asc")
	in.Lapsed = in.Path("lapsed.asc")
	text := fmt.Appendf(nil, "state = %q\n%s\n", in.Path("state"), signertest.Content(device))
	for n, id := range []string{"stable", "lapsed"} {
		testkit.Check(t, Import{
			SecretKey: secretKey, Fingerprint: k.Fingerprints[1+n], Settings: device,
			Admin: "stable~admin", AdminPassphrase: in.Path("admin"), Key: id, Out: in.Path(id + ".asc"),
		}.Run(t.Context(), nil, io.Discard, io.Discard))
		text = fmt.Appendf(text, "[[certificate]]\nfile = %q\nkey = %q\n", in.Path(id+".asc"), id)
	}
	signertest.Write(t, in.Settings, string(text))
	return open(t, in)
}

func TestARevocationInOneFileHoldsForEveryFileWithThatKey(t *testing.T) {
	signs := [2]string{"ed25519", "sign"}
	k := signertest.NewOldKey(t, "", "ed25519", "cert", signs, signs)
	secretKey := k.Export(t, "--export-secret-subkeys")
	k.RevokeSubkey(t, 1)
	subkeyRevoked := k.Export(t, "--export")
	signertest.GPG(t, k.Home, "--import", k.Revocation(t))

	// Each gives the revocation only to the file of the second subkey.
	for name, test := range map[string]struct {
		revoke func(t *testing.T, in *installation)
		both   bool
	}{
		"key revoke": {both: true, revoke: func(t *testing.T, in *installation) {
			signertest.WantText(t, in.revoke(t, signingkey.RevokeOptions{Certificate: in.Lapsed, Stored: k.Revocation(t)}), "also holds for key "+k.Fingerprints[1])
			if in.start(t).look(t, in).Revoked {
				t.Error("revoked before the signer got the file")
			}
			signertest.Write(t, in.Lapsed, signertest.Content(in.Path("revoked.asc")))
		}},
		"a file that cannot be loaded": {both: true, revoke: func(t *testing.T, in *installation) {
			signertest.Write(t, in.Lapsed, signertest.Content(k.Export(t, "--export")))
		}},
		"only the first subkey": {revoke: func(t *testing.T, in *installation) {
			signertest.WantText(t, in.merge(t, in.Lapsed, subkeyRevoked, in.Path("copy.asc")), k.Fingerprints[1]+", which still signs")
			signertest.WantText(t, in.merge(t, in.Lapsed, subkeyRevoked, ""), "also holds for key "+k.Fingerprints[1])
		}},
	} {
		t.Run(name, func(t *testing.T) {
			in := installSubkeys(t, k, secretKey)
			want := func(when string, s *started) {
				t.Helper()
				if !s.held[k.Fingerprints[1]].Revoked || s.held[k.Fingerprints[2]].Revoked != test.both {
					t.Errorf("%s the signer holds %+v", when, s.held)
				}
			}
			running := in.start(t)
			before := signertest.Content(in.Lapsed)
			test.revoke(t, in)
			if _, err := readCertificate(in.Stable, in.machine.settings); err == nil {
				t.Error("check accepts the first subkey")
			}
			// It still holds a certificate whose table was removed.
			t.Log(running.loadAll(t.Context(), settings.Signer{Certificates: in.machine.settings.Certificates[1:]}))
			want("after a reload", running)

			signertest.Write(t, in.Lapsed, before)
			testkit.Check(t, os.Remove(in.Path(k.Fingerprints[0]+".all.asc")))
			want("after a restart with the old files", in.start(t))
		})
	}
}

func TestASubkeyOfARevokedKeyIsRevokedWhenItIsFirstLoaded(t *testing.T) {
	signs := [2]string{"ed25519", "sign"}
	k := signertest.NewOldKey(t, "", "ed25519", "cert", signs, signs)
	in := installSubkeys(t, k, k.Export(t, "--export-secret-subkeys"))
	in.merge(t, in.Lapsed, k.Revocation(t), "")
	s := in.start(t)
	if logged := s.logged.String(); !s.held[k.Fingerprints[1]].Revoked || strings.Contains(logged, "valid until") {
		t.Errorf("it could sign:\n%s", logged)
	}
}
