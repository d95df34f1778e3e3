package upgrade_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/box"
)

// released is what an installation of a released version stored: a directory
// below testdata/released, whose README explains the files.
type released struct {
	dir      string
	releases []storedRelease
}

// storedRelease is a line of releases.txt.
type storedRelease struct {
	id                     attest.Digest
	state, source, version string
	votes                  []string // as they are shown, by the rebuilder's name
}

// eachReleased runs a test on what each released version stored, in parallel.
func eachReleased(t *testing.T, test func(t *testing.T, then released)) {
	t.Helper()
	runOn(t, allReleased(t), test)
}

// eachLaterReleased is [eachReleased] without the first version.
func eachLaterReleased(t *testing.T, test func(t *testing.T, then released)) {
	t.Helper()
	runOn(t, slices.DeleteFunc(allReleased(t), released.first), test)
}

// first reports whether this is the first version, which had no init, no
// repository indexes and no import.
func (r released) first() bool { return filepath.Base(r.dir) == "39ce7ac" }

func runOn(t *testing.T, versions []released, test func(t *testing.T, then released)) {
	t.Helper()
	if len(versions) == 0 {
		t.Fatal("no released version")
	}
	for _, then := range versions {
		t.Run(filepath.Base(then.dir), func(t *testing.T) {
			t.Parallel()
			test(t, then)
		})
	}
}

func allReleased(t *testing.T) (all []released) {
	t.Helper()
	lists, err := filepath.Glob("../testdata/released/*/releases.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, list := range lists {
		then := released{dir: filepath.Dir(list)}
		for line := range strings.Lines(string(then.read(t, "releases.txt"))) {
			words := strings.Fields(line)
			id, err := attest.ParseDigest(words[0])
			if err != nil {
				t.Fatal(err)
			}
			then.releases = append(then.releases, storedRelease{id, words[1], words[2], words[3], words[4:]})
		}
		all = append(all, then)
	}
	return all
}

func (r released) read(t *testing.T, name string) []byte {
	t.Helper()
	return contentOf(t, r.dir, name)
}

func contentOf(t *testing.T, dir, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// unpack unpacks one of its archives into a directory.
func (r released) unpack(t *testing.T, archive, dir string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "tar", "-xzf", filepath.Join(r.dir, archive), "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("unpacking: %v\n%s", err, out)
	}
}

// evidence returns the bundle of a signed release.
func (r released) evidence(t *testing.T, release attest.Digest) []byte {
	t.Helper()
	return r.read(t, "evidence/"+release.String()+".evidence.json")
}

// entries returns the log's first entries, and the path at which a log serves them.
func (r released) entries(t *testing.T) (path string, data []byte) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(r.dir, "tile/entries/000.p/*"))
	if err != nil || len(files) != 1 {
		t.Fatalf("entries of the log are in %q, want one file: %v", files, err)
	}
	path = strings.TrimPrefix(files[0], r.dir+"/")
	return path, r.read(t, path)
}

// thenDatabase is the coordinator's database in a cluster.
const thenDatabase = "reprosign"

// restore makes the coordinator's database on a new cluster and returns the DSN
// of its owner.
func (r released) restore(t *testing.T, postgres *box.Postgres) (dsn string) {
	t.Helper()
	const owner = "postgres"
	dump, err := gzip.NewReader(bytes.NewReader(r.read(t, "database.sql.gz")))
	if err != nil {
		t.Fatal(err)
	}
	script, err := io.ReadAll(dump)
	if err != nil {
		t.Fatal(err)
	}
	if err := postgres.EnsureDatabase(t.Context(), thenDatabase); err != nil {
		t.Fatal(err)
	}
	if _, err := postgres.Query(t.Context(), thenDatabase, string(script)); err != nil {
		t.Fatal(err)
	}
	return postgres.DSN(thenDatabase, owner)
}

// Conditions on tables, for [rows].
const (
	allTables    = `true`
	signedTables = `EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND tgname = 'append_only')`
)

// row is a row of a table, by column.
type row map[string]any

// rows returns what the tables that meet a condition hold, by name.
func rows(t *testing.T, postgres *box.Postgres, condition string) map[string][]row {
	t.Helper()
	text, err := postgres.Query(t.Context(), thenDatabase, `
		SELECT format('SELECT %L, to_jsonb(r) FROM reprosign.%I r', relname, relname)
		  FROM pg_class c WHERE relnamespace = 'reprosign'::regnamespace AND relkind = 'r' AND `+condition+` \gexec`)
	if err != nil {
		t.Fatal(err)
	}
	tables := map[string][]row{}
	for line := range strings.Lines(text) {
		table, data, _ := strings.Cut(line, "|")
		var r row
		if err := json.Unmarshal([]byte(data), &r); err != nil {
			t.Fatalf("row of %s: %v", table, err)
		}
		tables[table] = append(tables[table], r)
	}
	return tables
}

// wantKept checks that tables hold all rows that they held. New columns do not count.
func wantKept(t *testing.T, before, now map[string][]row) {
	t.Helper()
	for table, stored := range before {
		kept := map[string]bool{}
		for _, r := range now[table] {
			maps.DeleteFunc(r, func(column string, _ any) bool { _, old := stored[0][column]; return !old })
			kept[fmt.Sprint(r)] = true
		}
		for _, r := range stored {
			if !kept[fmt.Sprint(r)] {
				t.Errorf("%s: a row is lost or changed: %.300s", table, fmt.Sprint(r))
			}
		}
	}
}
