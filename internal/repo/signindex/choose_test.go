package signindex

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func write(t *testing.T, path string, data []byte) {
	t.Helper()
	testkit.Check(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, data, 0o644)))
}

// databaseFor returns a database with one package.
func databaseFor(t *testing.T, architecture string) []byte {
	t.Helper()
	desc := fmt.Sprintf("%%FILENAME%%\na-1-1-%s.pkg.tar.zst\n\n%%NAME%%\na\n\n%%VERSION%%\n1-1\n\n%%CSIZE%%\n1\n\n%%SHA256SUM%%\n%064d\n\n%%ARCH%%\n%[1]s\n\n", architecture, 1)
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	err := w.WriteHeader(&tar.Header{Name: "a-1-1/desc", Size: int64(len(desc))})
	_, written := w.Write([]byte(desc))
	testkit.Check(t, errors.Join(err, written, w.Close()))
	return b.Bytes()
}

// clientWith returns a client whose policy has indexes, each as suite/name/published as/architecture.
func clientWith(w *evidencetest.World, format policy.IndexFormat, indexes string) *publisher.Client {
	p := &policy.Version{Policy: policy.Policy{Publishers: w.Policy.Publishers, Signers: w.Policy.Signers}}
	for index := range strings.FieldsSeq(indexes) {
		part := strings.Split(index+"//", "/")
		if n := len(p.Suites); n == 0 || p.Suites[n-1].Name != part[0] {
			p.Suites = append(p.Suites, policy.Suite{Name: part[0]})
		}
		s := &p.Suites[len(p.Suites)-1]
		s.Indexes = append(s.Indexes, policy.Index{Name: part[1], PublishedAs: part[2], Architecture: part[3], Format: format, Publishers: []string{w.Publisher.Name()}})
	}
	return &publisher.Client{Name: w.Publisher.Name(), Key: w.Publisher, Policy: p}
}

// describeChoice returns the index of a file as suite/name, or the error with its advice.
func describeChoice(t *testing.T, c *publisher.Client, path string, n Name) string {
	t.Helper()
	x, err := Read(path)
	testkit.Check(t, err)
	target, err := Choose(c, x, n)
	if err != nil {
		return fmt.Sprintf("status %d: %v; %s", failure.StatusOf(err), err, strings.Join(failure.Advice(err), "; "))
	}
	return "is " + target.Suite.Name + "/" + target.Index.Name
}

func TestAReleaseFileIsTiedToItsIndexByItsNames(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{})
	path := filepath.Join(t.TempDir(), "Release")
	write(t, path, []byte("Suite: stable\nCodename: trixie\nDate: Fri, 02 Jan 2026 03:04:05 UTC\n"))
	for _, c := range []struct {
		indexes string
		name    Name
		want    string
	}{
		{"a/main", Name{}, "is a/main"},
		{"a/main/bookworm", Name{}, "status 4"},
		{"a/main/bookworm", Name{"a", "main"}, "status 4"},
		{"a/main/bookworm b/main", Name{}, "is b/main"},
		{"a/main/trixie trixie/main", Name{}, "is a/main"},
		{"a/main/stable b/main/trixie", Name{}, "is b/main"},
		{"a/main/stable b/main", Name{}, "is a/main"},
		{"a/main stable/main", Name{}, "is stable/main"},
		{"stable/main trixie/main", Name{}, "is trixie/main"},
		{"a/bookworm a/trixie", Name{}, "is a/trixie"},
		{"a/main b/main", Name{}, "choose one: --suite a --index main, or --suite b --index main"},
		{"a/main b/main", Name{Suite: "b"}, "is b/main"},
		{"a/main", Name{"a", "other"}, "not in the policy; publisher may request --suite a --index main"},
		{"a/main", Name{Index: "mian"}, `no index "mian" for apt that publisher may request; publisher may request --suite a --index main`},
		{"a/main", Name{Suite: "b"}, `no index of suite "b"`},
		{"a/main/sid", Name{}, `: the Release file is for "trixie", but index main of suite a is published as "sid"; each distribution`},
		{"a/main/sid", Name{}, "a new key, unless --import-key FILE --shared"},
	} {
		if got := describeChoice(t, clientWith(w, policy.IndexApt, c.indexes), path, c.name); !strings.Contains(got, c.want) {
			t.Errorf("%s with %+v: %s, want %s", c.indexes, c.name, got, c.want)
		}
	}
	stranger := clientWith(w, policy.IndexApt, "a/main")
	stranger.Key = evidencetest.Ed25519Key(t, "stranger", stranger.Name)
	if got := describeChoice(t, stranger, path, Name{}); !strings.Contains(got, "with this key") {
		t.Errorf("with another key: %s", got)
	}
}

func TestADatabaseIsTiedToItsIndexByNameAndArchitecture(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{Index: policy.IndexPacman})
	signedAsMain, err := w.NewIndex().Sign(t).Bundle(t).Encode()
	testkit.Check(t, err)
	const both = "stable/arm/core/aarch64 stable/main/core/x86_64"
	for _, c := range []struct {
		indexes, file, architecture, evidence string
		name                                  Name
		want                                  string
	}{
		{"a/core", "core.db.tar.gz", "x86_64", "", Name{}, "is a/core"},
		{"a/core", "extra.db.tar.gz", "x86_64", "", Name{}, "choose it: --suite a --index core"},
		{"a/core", "extra.db.tar.gz", "x86_64", "", Name{Suite: "a"}, "choose it"},
		{"a/core", "core.dbg.db.tar.gz", "x86_64", "", Name{}, "choose it"},
		{"a/core", "extra.db", "x86_64", "", Name{Index: "core"}, "is a/core"},
		{"a/main/core", "extra.db", "x86_64", "", Name{"a", "main"}, "status 4"},
		{"a/core//x86_64", "core.db", "aarch64", "", Name{}, "is database core for aarch64"},
		{"a/main/core/x86_64", "extra.db", "x86_64", "", Name{}, `: this is database extra for x86_64, but index main of suite a is published as "core" for x86_64; each database`},
		{"a/core b/core//x86_64", "core.db", "x86_64", "", Name{}, "is b/core"},
		{both, "core.db", "aarch64", "", Name{}, "is stable/arm"},
		{both, "core.db", "any", "", Name{}, "any of 2 indexes"},
		{both, "core.db", "any", "core.db.evidence.json", Name{}, "is stable/main"},
		{"stable/main", "ours.db.tar.gz", "x86_64", "ours.db.tar.gz.evidence.json", Name{}, "is stable/main"},
		{"stable/main", "extra.db.tar.gz", "x86_64", "ours.db.tar.gz.evidence.json", Name{}, "choose it"},
	} {
		dir := t.TempDir()
		write(t, filepath.Join(dir, c.file), databaseFor(t, c.architecture))
		if c.evidence != "" {
			write(t, filepath.Join(dir, c.evidence), signedAsMain)
		}
		if got := describeChoice(t, clientWith(w, policy.IndexPacman, c.indexes), filepath.Join(dir, c.file), c.name); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestADatabaseIsSignedUnderItsShortNameToo(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "core.db.tar")
	write(t, path, databaseFor(t, "any"))
	testkit.Check(t, os.Symlink("core.db.tar", strings.TrimSuffix(path, ".tar")))
	x, err := Read(path)
	testkit.Check(t, err)
	if got := x.aliasPaths(PackagesKind); len(got) != 2 {
		t.Errorf("signatures are written for %q", got)
	}
}

func TestAChoiceAmongRepositoriesKeepsTheIndexesForAptAndRPMTogether(t *testing.T) {
	t.Parallel()
	c := clientWith(evidencetest.New(t, evidencetest.Options{}), policy.IndexApt, "stable/apt// testing/apt//")
	stable := &c.Policy.Suites[0]
	stable.Indexes = append(stable.Indexes, policy.Index{Name: "rpm", Format: policy.IndexRPM, Publishers: stable.Indexes[0].Publishers})

	_, err := Find(c, Name{}, "")
	if got, want := failure.Advice(err), []string{"choose one: --suite stable, or --suite testing"}; !slices.Equal(got, want) {
		t.Errorf("advice is %q, want %q", got, want)
	}
	if found := testkit.Must(Find(c, Name{Suite: "stable"}, "")); len(found) != 2 {
		t.Errorf("the advice chooses %d indexes, want 2", len(found))
	}
}
