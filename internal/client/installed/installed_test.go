package installed_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/client/installed"
)

// system returns the root of a system with these files.
func system(t *testing.T, files map[string]string) string {
	t.Helper()
	root := t.TempDir()
	for name, content := range files {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

const dpkgStatus = "Package: hello\nStatus: install ok installed\nArchitecture: all\nVersion: 1:2.0\n"

func TestAWithdrawalInAnySuiteOutweighsASignature(t *testing.T) {
	t.Parallel()
	var export []byte
	for _, s := range [][2]string{{"old", "withdrawn"}, {"stable", "signed"}, {"new", "logged"}} {
		export = fmt.Appendf(export, `{"name":"hello","version":"2.0","architecture":"all","kind":"deb","result":"equal","suite":%q,"state":%q}`+"\n", s[0], s[1])
	}
	s, err := installed.Read(system(t, map[string]string{"var/lib/dpkg/status": dpkgStatus}))
	if err != nil {
		t.Fatal(err)
	}
	for suite, want := range map[string]installed.Status{"": installed.Withdrawn, "stable": installed.Signed, "new": installed.Decided} {
		r, err := installed.Compare(s.Packages, installed.Export{Data: export}, installed.Options{Suite: suite})
		if err != nil || r.Counts[want] != 1 {
			t.Errorf("suite %q: got %v, %v; want %s", suite, r.Counts, err, want)
		}
	}
}

func TestASecureResultOutweighsTheSameInsecureOne(t *testing.T) {
	t.Parallel()
	s, err := installed.Read(system(t, map[string]string{"var/lib/dpkg/status": dpkgStatus}))
	if err != nil {
		t.Fatal(err)
	}
	const line = `{"name":"hello","version":"2.0","architecture":"all","kind":"deb","result":"equal","state":"signed","release":"%064d","insecure":%v}`
	for _, first := range []bool{true, false} {
		export := fmt.Appendf(nil, line+line, 1, first, 2, !first)
		r, err := installed.Compare(s.Packages, installed.Export{Data: export}, installed.Options{})
		if err != nil || r.Counts[installed.Signed] != 1 || len(r.Insecure) > 0 {
			t.Errorf("insecure one first: %v; got %+v, %v", first, r, err)
		}
	}
}

func TestADamagedPacmanDatabaseIsNotTakenForNone(t *testing.T) {
	t.Parallel()
	root := system(t, map[string]string{"var/lib/dpkg/status": dpkgStatus, "var/lib/pacman/local/hello-2.0-1/files": ""})
	if _, err := installed.Read(root); err == nil || !strings.Contains(err.Error(), "hello-2.0-1/desc is missing") {
		t.Errorf("got %v, want the missing file named", err)
	}
}
