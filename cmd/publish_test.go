package cmd_test

import (
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
)

// publishing is the publisher of an archive, with a repository in dir.
type publishing struct {
	*archive

	client  *publisher.Client
	dir     string
	notices []string
	onWait  func(reason string)
}

func newPublishing(t *testing.T, a *archive) *publishing {
	t.Helper()
	p := &publishing{archive: a, dir: t.TempDir(), onWait: func(string) {}}
	id, waiting := bus.Identity{Role: bus.RolePublisher, Name: a.Publisher.Name()}, func(reason string) { p.onWait(reason) }
	conn, err := bus.Connect(t.Context(), bus.Config{URL: a.url, SeedFile: a.seeds[id], Identity: id, Patience: patience, Waiting: waiting})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	p.client = &publisher.Client{
		Conn: conn, Name: id.Name, Key: a.Publisher, Trust: evidence.Trust{Policy: a.pinned}, Policy: a.Version,
		Deadline: time.Now().Add(10 * patience),
		Progress: func(e publisher.Event) {
			if e.Kind == publisher.Waiting {
				waiting(e.Text)
			} else if e.Kind == publisher.Warning {
				p.notices = append(p.notices, e.Text)
			}
		},
	}
	return p
}

// publish adds packages, and wants an error of this kind.
func (p *publishing) publish(t *testing.T, want error, add ...string) *publisher.IndexResult {
	t.Helper()
	result, err := p.client.Publish(t.Context(), publisher.Publication{Dir: p.dir, Add: add})
	if !errors.Is(err, want) {
		t.Fatalf("publishing %q: %v, want %v", add, err, want)
	}
	return result
}

// interruptAt returns a context that ends when the client waits for a reason.
func (p *publishing) interruptAt(t *testing.T, reason string) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	p.onWait = func(said string) {
		if strings.Contains(said, reason) {
			cancel()
		}
	}
	return ctx
}

// changePolicy brings the next policy into force, and does not wait for the restart of the bus.
func (p *publishing) changePolicy(t *testing.T, change func(*policy.Suite)) {
	t.Helper()
	e := p.successor(t, func(next *policy.Policy) { change(&next.Suites[0]) })
	p.submitPolicy(t, e)
	p.eventually(t, "policy in the log", func() bool {
		_, err := p.reader.Body(t.Context(), e.Digest())
		return err == nil
	})
	p.Use(t, e)
	p.client.Policy = p.Version
}

func wantListed(t *testing.T, index string, want ...string) {
	t.Helper()
	x, err := publisher.ReadIndex(index)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	err = x.Packages(func(e repoindex.Entry) error {
		got = append(got, e.Name+" "+e.Version)
		return nil
	})
	if slices.Sort(got); err != nil || !slices.Equal(got, want) {
		t.Fatalf("%s lists %q, %v; want %q", index, got, err, want)
	}
}

func builtDeb(t *testing.T, name, version string) string {
	t.Helper()
	w := &workshop{dir: t.TempDir()}
	w.write(t, "p/DEBIAN/control", fmt.Sprintf("Package: %s\nVersion: %s\nArchitecture: amd64\nMaintainer: A Person <person@example.org>\nDescription: %[1]s\n", name, version))
	file := filepath.Join(w.dir, name+"_"+version+"_amd64.deb")
	w.run(t, 0, "dpkg-deb", "--root-owner-group", "--build", "p", file)
	return file
}

// filesBelow returns all paths below a directory, with the digests of the files.
func filesBelow(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error {
		if files[path] = ""; err == nil && e.Type().IsRegular() {
			var data []byte
			data, err = fs.ReadFile(os.DirFS(dir), path)
			files[path] = fmt.Sprintf("%x", sha256.Sum256(data))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// killAt starts the command, and kills it when it prints a text.
func (w *workshop) killAt(t *testing.T, text string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), filepath.Join(w.dir, "reprosign"), append(args, "--timeout="+patience.String())...)
	cmd.Dir, cmd.Env = w.dir, w.environ
	stderr, err := cmd.StderrPipe()
	if err := errors.Join(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	said := ""
	for lines := bufio.NewScanner(stderr); !strings.Contains(said, text) && lines.Scan(); {
		said += lines.Text() + "\n"
	}
	_, _ = cmd.Process.Kill(), cmd.Wait() // it may have ended, and else its status is the signal
	if !strings.Contains(said, text) || strings.Contains(said, "error:") {
		t.Fatalf("%s did not wait with %q:\n%s", args[0], text, said)
	}
}
