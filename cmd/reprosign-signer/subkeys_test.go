package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// installSubkeys returns a signer that has imported two subkeys of one primary key, as stable and lapsed.
func installSubkeys(t *testing.T, k oldKey, secretKey string) *installation {
	t.Helper()
	i := newImport(t, k, secretKey)
	in := &installation{dir: t.TempDir()}
	in.settings = in.path("signer.toml")
	in.stable = in.path("stable.asc")
	in.lapsed = in.path("lapsed.asc")
	text := fmt.Appendf(nil, "state = %q\n%s\n", in.path("state"), content(t, i.settings))
	for n, id := range []string{"stable", "lapsed"} {
		_, err := i.run(t, "--key", id, "--out", in.path(id+".asc"), "--fingerprint", k.fingerprints[1+n])
		testkit.Check(t, err)
		text = fmt.Appendf(text, "[[certificate]]\nfile = %q\nkey = %q\n", in.path(id+".asc"), id)
	}
	write(t, in.settings, string(text))
	in.machine = testkit.Must(openMachine(in.settings, os.Environ(), io.Discard))
	t.Cleanup(in.machine.close)
	testkit.Must(in.machine.openKey(t.Context(), "stable"))
	return in
}

// revocation returns a file with the revocation certificate that gpg made with the key.
func (k oldKey) revocation(t *testing.T) string {
	t.Helper()
	_, armored, _ := strings.Cut(content(t, filepath.Join(k.home, "openpgp-revocs.d", k.fingerprints[0]+".rev")), "\n:")
	file := filepath.Join(t.TempDir(), "revocation.asc")
	write(t, file, armored)
	return file
}

func (k oldKey) revokeSubkey(t *testing.T, n int) {
	t.Helper()
	answers := filepath.Join(t.TempDir(), "answers")
	write(t, answers, fmt.Sprintf("key %d\nrevkey\ny\n1\n\ny\nsave\n", n))
	gpg(t, k.home, "--command-file", answers, "--edit-key", k.fingerprints[0])
}

func TestARevocationInOneFileHoldsForEveryFileWithThatKey(t *testing.T) {
	signs := [2]string{"ed25519", "sign"}
	k := newOldKey(t, "", "ed25519", "cert", signs, signs)
	secretKey := k.export(t, "--export-secret-subkeys")
	k.revokeSubkey(t, 1)
	subkeyRevoked := k.export(t, "--export")
	gpg(t, k.home, "--import", k.revocation(t))

	// Each gives the revocation only to the file of the second subkey.
	for name, test := range map[string]struct {
		revoke func(t *testing.T, in *installation)
		both   bool
	}{
		"key revoke": {both: true, revoke: func(t *testing.T, in *installation) {
			wantText(t, keyRun(t, "revoke", in.lapsed, "--revocation", k.revocation(t), "--out", in.path("revoked.asc")), "also holds for key "+k.fingerprints[1])
			if in.start(t).look(t, in).Revoked {
				t.Error("revoked before the signer got the file")
			}
			write(t, in.lapsed, content(t, in.path("revoked.asc")))
		}},
		"a file that cannot be loaded": {both: true, revoke: func(t *testing.T, in *installation) {
			write(t, in.lapsed, content(t, k.export(t, "--export")))
		}},
		"only the first subkey": {revoke: func(t *testing.T, in *installation) {
			wantText(t, keyRun(t, "merge", in.lapsed, subkeyRevoked, "--out", in.path("copy.asc")), k.fingerprints[1]+", which still signs")
			wantText(t, keyRun(t, "merge", in.lapsed, subkeyRevoked), "also holds for key "+k.fingerprints[1])
		}},
	} {
		t.Run(name, func(t *testing.T) {
			in := installSubkeys(t, k, secretKey)
			want := func(when string, s *started) {
				t.Helper()
				if !s.held[k.fingerprints[1]].Revoked || s.held[k.fingerprints[2]].Revoked != test.both {
					t.Errorf("%s the signer holds %+v", when, s.held)
				}
			}
			running := in.start(t)
			before := content(t, in.lapsed)
			test.revoke(t, in)
			if _, err := readCertificate(in.stable, in.machine.settings); err == nil {
				t.Error("check accepts the first subkey")
			}
			// It still holds a certificate whose table was removed.
			t.Log(running.loadAll(t.Context(), settings.Signer{Certificates: in.machine.settings.Certificates[1:]}))
			want("after a reload", running)

			write(t, in.lapsed, before)
			testkit.Check(t, os.Remove(in.path(k.fingerprints[0]+".all.asc")))
			want("after a restart with the old files", in.start(t))
		})
	}
}

func TestASubkeyOfARevokedKeyIsRevokedWhenItIsFirstLoaded(t *testing.T) {
	signs := [2]string{"ed25519", "sign"}
	k := newOldKey(t, "", "ed25519", "cert", signs, signs)
	in := installSubkeys(t, k, k.export(t, "--export-secret-subkeys"))
	keyRun(t, "merge", in.lapsed, k.revocation(t))
	s := in.start(t)
	if logged := s.logged.String(); !s.held[k.fingerprints[1]].Revoked || strings.Contains(logged, "valid until") {
		t.Errorf("it could sign:\n%s", logged)
	}
}
