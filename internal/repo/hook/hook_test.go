package hook_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/hook"
)

var (
	errRefused = publisher.ErrRefused
	errTimeout = publisher.ErrPending
)

// fakeSigner returns injected errors, and checks the conditions that the real signer sets
// for a new index. Its signature is the digest of the file. The tests in cmd use the real
// signer.
type fakeSigner struct {
	t        *testing.T
	validity time.Duration
	faults   []error // results of the next requests; nil means success
	findErr  error   // returned by Find
	during   func()  // is called during each request

	requested map[string]bool
	date      time.Time
}

func signature(data []byte) []byte { return fmt.Appendf(nil, "%x", sha256.Sum256(data)) }

func (s *fakeSigner) Find(context.Context, string) (time.Duration, error) {
	return s.validity, s.findErr
}

func (s *fakeSigner) UpdatePackages(context.Context, string, string) error { return nil }

func (s *fakeSigner) Verify(_ context.Context, database string) error {
	if !bytes.Equal(read(s.t, database+".sig"), signature(read(s.t, database))) {
		return errors.New("not verified")
	}
	return nil
}

func (s *fakeSigner) Sign(ctx context.Context, index, root string) error {
	data := read(s.t, index)
	if s.requested[string(data)] {
		s.t.Errorf("the bytes of %s were requested before", index)
	}
	s.requested[string(data)] = true
	if release, err := repoindex.ParseRelease(data); err == nil {
		if !release.Date.After(s.date) || release.Date.After(time.Now()) {
			s.t.Errorf("the Date %v follows %v at %v", release.Date, s.date, time.Now())
		}
		s.date = release.Date
	}
	return s.Resume(ctx, index, root)
}

func (s *fakeSigner) Resume(_ context.Context, index, _ string) error {
	if s.during != nil {
		s.during()
	}
	data := read(s.t, index)
	if !s.requested[string(data)] {
		s.t.Errorf("%s is resumed with other bytes", index)
	}
	if len(s.faults) > 0 {
		fault := s.faults[0]
		s.faults = s.faults[1:]
		if fault != nil {
			return fault
		}
	}
	dir, name := filepath.Split(index)
	if ending, isRelease := strings.CutPrefix(name, "Release"); isRelease {
		for _, file := range []string{"InRelease" + ending, "Release.gpg" + ending, "InRelease.evidence.json"} {
			write(s.t, dir+file, signature(data))
		}
		return nil
	}
	if err := repoindex.ReadPacman(bytes.NewReader(unpacked(s.t, index)), func(e repoindex.Entry) error {
		if e.HasSignature {
			return errors.New("the entry has a signature")
		}
		return nil
	}); err != nil {
		s.t.Error(err)
	}
	cut := strings.LastIndex(index, ".db.")
	for _, file := range []string{index, index[:cut] + ".files" + index[cut+3:]} {
		write(s.t, file+".sig", signature(read(s.t, file)))
		write(s.t, file+".evidence.json", []byte("{}"))
	}
	return nil
}

// fixture is a hook with a fake signer and a repository in dir, whose name contains a
// space.
type fixture struct {
	*hook.Hook

	t      *testing.T
	signer *fakeSigner
	dir    string
	output bytes.Buffer
}

// withFixture runs test with a new fixture in a synctest bubble, where time advances only
// while the hooks wait.
func withFixture(t *testing.T, test func(o *fixture)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := &fixture{t: t, signer: &fakeSigner{t: t, requested: map[string]bool{}}, dir: filepath.Join(t.TempDir(), "our repository")}
		if err := os.Mkdir(o.dir, 0o755); err != nil {
			t.Fatal(err)
		}
		o.Hook = &hook.Hook{Signer: o.signer, Timeout: time.Minute, Stdout: &o.output, Stderr: &o.output, Warn: func(format string, args ...any) {
			fmt.Fprintf(&o.output, format+"\n", args...)
		}}
		test(o)
	})
}

func (o *fixture) path(name string) string { return filepath.Join(o.dir, name) }

// want fails the test unless err matches want, which may be nil.
func (o *fixture) want(err, want error) {
	o.t.Helper()
	if !errors.Is(err, want) {
		o.t.Fatalf("got %v, want %v:\n%s", err, want, &o.output)
	}
}

// wantUnchanged checks that call returns the error want and changes nothing below dir.
func (o *fixture) wantUnchanged(dir string, call func() error, want error) {
	o.t.Helper()
	before := contents(o.t, dir)
	o.want(call(), want)
	if diff := cmp.Diff(before, contents(o.t, dir)); diff != "" {
		o.t.Errorf("files changed:\n%s", diff)
	}
}

// contents returns a snapshot of the tree at dir: digest and modification time of each
// regular file, and the target of each symlink.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		all[path], _ = os.Readlink(path)
		if err == nil && e.Type().IsRegular() {
			all[path] = fmt.Sprintf("%s %v", signature(read(t, path)), modified(t, path))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func modified(t *testing.T, path string) time.Time {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.ModTime()
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func write(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, data, 0o644)); err != nil {
		t.Fatal(err)
	}
}

// run runs a program with dir as its home, and returns its output.
func run(t *testing.T, dir, program string, args ...string) []byte {
	t.Helper()
	var problems bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), "HOME="+dir), &problems
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %q: %v (.ci/setup test installs the tools):\n%s%s", program, args, err, out, &problems)
	}
	return out
}

func unpacked(t *testing.T, database string) []byte {
	t.Helper()
	return run(t, "/", "bsdtar", "-cf", "-", "-b1", "@"+database)
}

func advice(err error) string {
	var advised interface{ Advice() string }
	if !errors.As(err, &advised) {
		return ""
	}
	return advised.Advice()
}
