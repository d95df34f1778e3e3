//go:build long || bench

package guides_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/fetch"
	sources "github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/roots"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// debianBuilder rebuilds published Debian packages as a rebuilder does, and compares the
// results with the published files.
type debianBuilder struct {
	archives []policy.Archive
	apt      *apt.Catalog
	cache    string // apt's cache directory
	client   *http.Client
	box      *sandbox.Sandbox
	store    *roots.Store
	files    map[attest.Digest]string // paths of the files that a publisher would upload
}

func newDebianBuilder(t *testing.T) *debianBuilder {
	t.Helper()
	// Not t.TempDir: builds run as other users.
	dir, err := os.MkdirTemp("", "reprosign-debian-") //nolint:usetesting // see above
	testkit.Check(t, errors.Join(err, os.Chmod(dir, 0o711)))
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	for _, name := range []string{"work", "packages", "apt"} {
		testkit.Check(t, os.Mkdir(filepath.Join(dir, name), 0o711))
	}
	w := &debianBuilder{archives: debianArchives(t), cache: filepath.Join(dir, "apt"), files: map[attest.Digest]string{}}
	w.client = &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment}}
	t.Cleanup(w.client.CloseIdleConnections)
	if w.apt, err = apt.Open(t.Context(), sources.Config{Archives: w.archives, Architecture: "amd64", Cache: w.cache}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.apt.Close)
	if w.box, err = sandbox.Open(t.Context(), sandbox.Config{WorkDir: filepath.Join(dir, "work")}); err != nil {
		t.Fatal(err)
	}
	w.store, err = roots.Open(t.Context(), roots.Config{
		Dir: filepath.Join(dir, "packages"), Roots: 1, Sandbox: w.box, Client: w.client,
		Open: func(_ context.Context, f buildenv.File) (io.ReadCloser, error) { return os.Open(w.files[f.SHA256]) },
	})
	testkit.Check(t, err)
	t.Cleanup(func() { _ = w.store.Close() })
	return w
}

// updates returns the updates to the stable release whose packages have at most size bytes,
// split into those since the last point release and earlier ones. A point release removes
// versions that the earlier updates were built with.
func (w *debianBuilder) updates(t *testing.T, size int64) (recent, earlier []sources.Available) {
	t.Helper()
	release, err := apt.Open(t.Context(), sources.Config{Archives: w.archives[:1], Architecture: "amd64", Cache: w.cache})
	testkit.Check(t, err)
	defer release.Close()
	released := map[string]string{}
	for _, a := range release.Available() {
		released[a.Name] = a.Version
	}
	update := regexp.MustCompile(`[+~]deb\d+u\d+$`)
	for _, a := range w.apt.Available() {
		switch {
		case !update.MatchString(a.Version) || a.Size > size:
		case released[a.Name] == a.Version:
			earlier = append(earlier, a)
		default:
			recent = append(recent, a)
		}
	}
	return recent, earlier
}

// rebuildResult is the outcome of one rebuild.
type rebuildResult struct {
	source, packages   string // packages is "any" or "all"
	try                sources.Try
	differing          []string
	difference         string // the first difference in the differing files
	files              int
	environment, build time.Duration
	cause              string // the error, if the build failed
	log                string // of the build
}

func (r rebuildResult) equal() bool { return r.cause == "" && len(r.differing) == 0 }

func (r rebuildResult) String() string {
	end := r.log[max(0, len(r.log)-4000):]
	switch {
	case r.cause != "":
		return fmt.Sprintf("%s (%s): %s\n%s", r.source, r.packages, r.cause, end)
	case len(r.differing) > 0:
		return fmt.Sprintf("%s (%s): %d of %d files differ: %s; %s\n%s", r.source, r.packages, len(r.differing), r.files, strings.Join(r.differing, ", "), r.difference, end)
	}
	return fmt.Sprintf("%s (%s): all %d files equal", r.source, r.packages, r.files)
}

// plans returns the builds that reproduce source the way Debian's builders built it; there
// may be two. It returns nil if the archive lacks something that they need.
func (w *debianBuilder) plans(t *testing.T, source sources.Available) []sources.Plan {
	t.Helper()
	plans, err := w.apt.Plan(t.Context(), sources.Target{Name: source.Name, Version: source.Version})
	if err != nil { // such as a binary-only rebuild whose changelog is unavailable
		t.Logf("not tried: %v", err)
		return nil
	}
	for _, s := range plans[0].Recipe.Sources {
		if len(s.URLs) == 0 {
			continue
		}
		request, err := http.NewRequestWithContext(t.Context(), http.MethodHead, s.URLs[0], http.NoBody)
		testkit.Check(t, err)
		response, err := w.client.Do(request)
		testkit.Check(t, err)
		_ = response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return nil
		}
	}
	return plans
}

// rebuild installs the build environment of p, runs the build, and compares its files with
// the published files.
func (w *debianBuilder) rebuild(t *testing.T, p sources.Plan) rebuildResult {
	t.Helper()
	for _, f := range p.Files {
		w.files[f.SHA256] = f.Path
	}
	slot, err := w.box.Acquire(t.Context())
	testkit.Check(t, err)
	defer slot.Close()
	var log bytes.Buffer
	r := rebuildResult{source: p.Source + " " + p.Version, packages: p.Recipe.Parameters["build"], try: p.Try, files: len(p.Published)}
	began := time.Now()
	list, err := p.List.Encode()
	testkit.Check(t, err)
	// Install the environment before the build, to time the two separately.
	root, err := w.store.Root(t.Context(), roots.Wanted{List: list, Archives: w.archives}, &log)
	if err == nil {
		defer root.Release()
		r.environment = time.Since(began)
		built := t.TempDir()
		report := backend.Run(t.Context(), backend.Debian(backend.Fetcher{Client: w.client, Open: func(_ context.Context, s attest.Source) (io.ReadCloser, error) {
			return os.Open(w.files[s.SHA256])
		}}), backend.Job{
			Source: p.Source, Version: p.Version, Architecture: p.Architecture, Recipe: p.Recipe, Archives: w.archives,
		}, slot, backend.Options{Log: &log, Keep: built, Roots: w.store, Timeout: time.Hour})
		r.build, err = report.Finished.Sub(report.Started), report.Err
		for _, f := range p.Published {
			if !slices.ContainsFunc(report.Artifacts, func(a attest.Artifact) bool { return a.Name == f.Name && a.SHA256 == f.SHA256 }) {
				r.differing = append(r.differing, f.Name)
				if r.difference == "" && err == nil {
					r.difference = firstDifference(t, w.download(t, f), filepath.Join(built, f.Name))
				}
			}
		}
	}
	if err != nil {
		r.cause = err.Error()
	}
	r.log = log.String()
	return r
}

func (w *debianBuilder) download(t *testing.T, p sources.Published) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), p.Name)
	testkit.Check(t, (fetch.Client{HTTP: w.client}).Save(t.Context(), p.URLs, p.File, path))
	return path
}

// changedLine matches a line of diffoscope's output that only the second file has.
var changedLine = regexp.MustCompile(`(?m)^(?:│ )+\+(.*\S.*)$`)

// firstDifference returns the first line of the built package's content that the published one lacks.
func firstDifference(t *testing.T, published, built string) string {
	t.Helper()
	// Exclude file listings, whose sizes differ only as a consequence of the real
	// difference.
	out, err := exec.CommandContext(t.Context(), "diffoscope", "--exclude-directory-metadata=recursive", published, built).Output()
	line := changedLine.FindSubmatch(out)
	if line == nil {
		return fmt.Sprintf("diffoscope shows no other content (%v)", err)
	}
	return strings.Join(strings.Fields(strings.ReplaceAll(string(line[1]), "|", `\|`)), " ")
}

// debianKeyring is in the package debian-archive-keyring.
const debianKeyring = "/usr/share/keyrings/debian-archive-keyring.gpg"

// debianArchives returns the archives of Debian's present stable release and its security updates, on
// the mirrors that apt uses on this machine.
func debianArchives(t *testing.T) []policy.Archive {
	t.Helper()
	run := func(name string, args ...string) []string {
		out, err := exec.CommandContext(t.Context(), name, args...).Output()
		if err != nil {
			t.Fatalf("%s %v: %v", name, args, err)
		}
		return strings.Split(strings.TrimSpace(string(out)), "\n")
	}
	var keys []string
	primary := false
	for _, line := range run("gpg", "--show-keys", "--with-colons", debianKeyring) {
		fields := strings.Split(line, ":")
		switch {
		case fields[0] == "pub":
			primary = true
		case fields[0] == "fpr" && primary:
			keys, primary = append(keys, fields[9]), false
		}
	}
	archives := []policy.Archive{
		{Name: "stable", Release: "stable"},
		{Name: "stable-security", Release: "stable-security", With: []string{"stable"}},
	}
	for i := range archives {
		a := &archives[i]
		a.Format, a.Components, a.Keys = policy.IndexApt, []string{"main"}, keys
		label := map[string]string{"stable": "Debian", "stable-security": "Debian-Security"}[a.Name]
		a.URLs = run("apt-get", "indextargets", "--format", "$(SITE)", "Created-By: Packages", "Label: "+label)
		slices.Sort(a.URLs)
		a.URLs = slices.Compact(a.URLs)
		if a.URLs[0] == "" {
			t.Fatalf("apt on this machine knows no mirror of %s; run apt-get update", label)
		}
	}
	return archives
}
