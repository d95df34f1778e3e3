package main

import (
	"bytes"
	"fmt"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/reprosign/reprosign/internal/keys/sealed/sealedtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

// oldSecretKey returns an exported key, locked with the passphrase "old passphrase", and its fingerprint.
func oldSecretKey(t *testing.T) ([]byte, string) {
	t.Helper()
	e, err := openpgp.NewEntity("Old", "", "old@example.org", &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA})
	if err == nil {
		err = e.EncryptPrivateKeys([]byte("old passphrase"), nil)
	}
	var out bytes.Buffer
	if err == nil {
		err = e.SerializePrivateWithoutSigning(&out, nil)
	}
	testkit.Check(t, err)
	return out.Bytes(), fmt.Sprintf("%X", e.PrimaryKey.Fingerprint)
}

// Each script has a new NetHSM, and the settings of a signer for it in the directory signer.
func TestSuitesAndIndexesAreAdded(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	old, fingerprint := oldSecretKey(t)
	holders := sealedtest.NewHolders(t, 2, "first", "second", "third")
	eachScript(t, "setup", func(t *testing.T, script string) {
		device := nethsmtest.New()
		server := httptest.NewTLSServer(device)
		t.Cleanup(server.Close)
		trust, err := nethsm.Identify(t.Context(), server.URL)
		testkit.Check(t, err)
		// The script command "counts ID=N…" fails unless the device has these keys with so many signatures.
		counts := func(ts *testscript.TestScript, _ bool, want []string) {
			var got []string
			all := device.Signatures()
			for _, id := range slices.Sorted(maps.Keys(all)) {
				got = append(got, fmt.Sprintf("%s=%d", strings.TrimPrefix(id, "releases~"), all[id]))
			}
			if !slices.Equal(got, want) {
				ts.Fatalf("the device has %v, want %v", got, want)
			}
		}
		testscript.Run(t, testscript.Params{
			Files: []string{script}, RequireExplicitExec: true,
			Cmds: map[string]func(*testscript.TestScript, bool, []string){"status": wantStatus, "mode": wantMode, "counts": counts},
			Setup: func(env *testscript.Env) error {
				w.write(t, env.WorkDir)
				env.Setenv("OLD", fingerprint)
				env.Setenv("HSM", server.URL)
				env.Setenv("PIN", trust.String())
				env.Setenv("HOLDERS", holders.Dir)
				for name, text := range map[string]string{
					"signer/signer.toml": fmt.Sprintf("# A comment.\n[nethsm]\nurl = %q\ntrust = %q\nuser = 'releases~signer'\npassphrase = 'credential:passphrase'\n", server.URL, trust),
					"signer/config.toml": "name = 'publisher'\n", "signer/private/signer/passphrase": "of the operator",
					"signer/private/hsm/namespace-admin": "of the namespace", "admin": "of the administrator",
					"old.key": string(old), "old.passphrase": "old passphrase",
				} {
					path := filepath.Join(env.WorkDir, name)
					if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
						return err
					}
					if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
						return err
					}
				}
				return nil
			},
		})
	})
}
