package main

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

// installation is a signer's part of what reprosign init makes for systemd. Its certificate stable
// is valid; lapsed has expired. Each has signed the file "signed", a day after its creation.
type installation struct {
	dir, settings  string
	stable, lapsed string
	device         *nethsmtest.Server
	machine        *machine
	certified      uint64 // signatures that the device made for the above
}

func install(t *testing.T) *installation {
	t.Helper()
	device, err := nethsmtest.Provisioned(nethsmtest.Setup{
		Users: []nethsmtest.User{{ID: "signer", Role: "Operator", Passphrase: operatorPassphrase}},
		Keys:  []nethsmtest.Key{{ID: "stable"}, {ID: "lapsed"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	url, pin := nethsmtest.Start(t, device)
	in := &installation{dir: t.TempDir(), device: device}
	in.settings, in.stable, in.lapsed = in.path("signer.toml"), in.path("certificates/stable.asc"), in.path("certificates/lapsed.asc")
	for _, dir := range []string{"certificates", "private/signer", "state"} {
		if err := os.MkdirAll(in.path(dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	write(t, in.path("private/signer/passphrase"), operatorPassphrase)
	write(t, in.path("signed"), "a package")
	write(t, in.settings, fmt.Sprintf(`state = %q
certificate = [{file = %q, key = "stable"}, {file = %q, key = "lapsed"}]
nethsm = {url = %q, trust = "sha256:%s", user = "signer", passphrase = "credential:passphrase"}
`, in.path("state"), in.stable, in.lapsed, url, strings.TrimPrefix(pin, "sha256:")))
	if in.machine, err = openMachine(in.settings, nil, io.Discard); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(in.machine.close)
	for id, age := range map[string]time.Duration{"stable": year, "lapsed": 3 * year} {
		k, err := in.machine.openKey(t.Context(), id)
		if err != nil {
			t.Fatal(err)
		}
		created := time.Now().Add(-age).Truncate(time.Second)
		c, err := openpgp.Certify(openpgp.NewCertificate{UserID: id + " <" + id + "@example.org>", Created: created, Lifetime: 2 * year}, k)
		if err != nil {
			t.Fatal(err)
		}
		write(t, in.path("certificates/"+id+".asc"), string(c.Armor()))
		in.sign(t, id, created.Add(day))
	}
	in.certified = signatures(device)
	return in
}

func (in *installation) path(name string) string { return filepath.Join(in.dir, name) }

// sign writes ID.sig, a signature of the file "signed".
func (in *installation) sign(t *testing.T, id string, at time.Time) {
	t.Helper()
	k, err := in.machine.openKey(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	c := published(t, in.path("certificates/"+id+".asc")).Certificate()
	signature, err := openpgp.SignBytes(c, k, []byte("a package"), openpgp.Options{Created: at.Truncate(time.Second)})
	if err != nil {
		t.Fatal(err)
	}
	write(t, in.path(id+".sig"), string(signature))
}

// sqv verifies ID.sig with a certificate.
func (in *installation) sqv(t *testing.T, id, certificate string) error {
	t.Helper()
	out, err := tool(t, "sqv", in.dir, "sqv", "--keyring", certificate, in.path(id+".sig"), in.path("signed"))
	if err != nil {
		return fmt.Errorf("sqv: %w\n%s", err, out)
	}
	return nil
}

// wantRecorded checks that commands had the device sign n times, and recorded each.
func (in *installation) wantRecorded(t *testing.T, n int) {
	t.Helper()
	recorded, err := signingkey.State(in.path("state")).Recorded()
	made := signatures(in.device) - in.certified
	if err != nil || made != uint64(n) || recorded["stable"]+recorded["lapsed"] != n {
		t.Errorf("the device signed %d times, recorded are %v (%v); want %d", made, recorded, err, n)
	}
}

// keyRun runs a command below "key", which must succeed, and returns all that it printed.
func keyRun(t *testing.T, arguments ...string) string {
	t.Helper()
	var out bytes.Buffer
	cmd := newCommand(nil)
	cmd.SetArgs(append([]string{"key"}, arguments...))
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		t.Fatalf("key %v: %v\n%s", arguments, err, &out)
	}
	return out.String()
}

func published(t *testing.T, file string) signingkey.Certificate {
	t.Helper()
	c, err := signingkey.Read(file)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func content(t *testing.T, file string) string {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func wantMode(t *testing.T, file string, want fs.FileMode) {
	t.Helper()
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != want {
		t.Errorf("%s: got %v, %v; want mode %v", file, info, err, want)
	}
}

func wantText(t *testing.T, got string, wanted ...string) {
	t.Helper()
	for _, text := range wanted {
		if !strings.Contains(got, text) {
			t.Errorf("%q is missing in:\n%s", text, got)
		}
	}
}

// inYears returns a date for --until.
func inYears(n int) string { return time.Now().UTC().AddDate(n, 0, 0).Format(time.DateOnly) }
