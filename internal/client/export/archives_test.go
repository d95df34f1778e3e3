package export_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTheCertificatesOfArchivesTravelWithTheTrustFile(t *testing.T) {
	t.Parallel()
	named, other := apttest.Stocked(t, "named"), apttest.New(t, "other")
	named.Publish(t, time.Now())
	a := newAdmins(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Archives = []policy.Archive{named.Policy}
		p.Suites[0].Archives = []string{"named"}
	}})
	read := func(keyring string) error {
		c := archive.Config{Archives: a.world.Policy.Archives, Architecture: apttest.Architecture, Cache: t.TempDir(), TrustDir: a.dir, Keyring: keyring}
		_, err := apt.PackageEnvironment(t.Context(), c, nil)
		return err
	}
	a.export()
	if err := read(""); err == nil || !strings.Contains(err.Error(), archive.KeyringFile) || !strings.Contains(a.warnings, "archive named") {
		t.Fatalf("without the certificate: %v; warnings: %s", err, a.warnings)
	}

	installation := t.TempDir()
	writeAt(t, filepath.Join(installation, archive.KeyringFile), slices.Concat(testkit.Must(os.ReadFile(other.Keyring)), testkit.Must(os.ReadFile(named.Keyring))))
	sizes := map[int]bool{}
	for _, from := range []string{installation, installation, ""} { // a later export neither repeats nor loses it
		testkit.Must(a.tryExport(export.Options{Installation: from}))
		keyring := testkit.Must(os.ReadFile(filepath.Join(a.dir, archive.KeyringFile)))
		sizes[len(keyring)] = true
		if got := testkit.Must(openpgp.Fingerprints(keyring)); !slices.Equal(got, named.Policy.Keys) {
			t.Errorf("exported %q, want %q", got, named.Policy.Keys)
		}
	}
	if len(sizes) != 1 {
		t.Errorf("the keyring grows with each export: %v", sizes)
	}
	testkit.Check(t, read(""))
	if read(other.Keyring) == nil {
		t.Error("a named keyring is not the only one that counts")
	}
	writeAt(t, filepath.Join(a.dir, archive.KeyringFile), testkit.Must(os.ReadFile(other.Keyring)))
	if read("") == nil {
		t.Error("the archive is read with a certificate that the policy does not name")
	}
}
