package hook_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/internal/repo/hook"
)

const core = "core.db.tar.gz"

// pkg writes a package and its signature into the repository.
func (o *fixture) pkg(name, version string) string {
	o.t.Helper()
	var b bytes.Buffer
	archive := tar.NewWriter(&b)
	for _, f := range [][2]string{{".PKGINFO", fmt.Sprintf("pkgname = %s\npkgver = %s-1\narch = any\n", name, version)}, {"usr/share/" + name, version}} {
		err := archive.WriteHeader(&tar.Header{Name: f[0], Size: int64(len(f[1])), Mode: 0o644})
		_, other := archive.Write([]byte(f[1]))
		o.want(errors.Join(err, other), nil)
	}
	o.want(archive.Close(), nil)
	path := o.path(name + "-" + version + "-1-any.pkg.tar")
	write(o.t, path, b.Bytes())
	write(o.t, path+".sig", []byte("repo-add copies this into the database"))
	return path
}

func (o *fixture) repo(command ...string) error { return o.Pacman(o.t.Context(), command) }

// serves wants both databases to be signed and to have these entries.
func (o *fixture) serves(name string, entries ...string) {
	o.t.Helper()
	for kind, member := range map[string]string{".db": "/desc", ".files": "/files"} {
		file := o.path(name + kind)
		if !bytes.Equal(read(o.t, file+".sig"), signature(read(o.t, file))) {
			o.t.Errorf("%s has the signature of another database", file)
		}
		var got []string
		for line := range strings.FieldsSeq(string(run(o.t, o.dir, "bsdtar", "-tf", file))) {
			if entry, found := strings.CutSuffix(line, member); found {
				got = append(got, entry)
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, entries) {
			o.t.Errorf("%s has %q, want %q:\n%s", file, got, entries, &o.output)
		}
	}
}

func TestAServedDatabaseIsTakenOverWithoutAGap(t *testing.T) {
	withFixture(t, func(o *fixture) {
		run(o.t, o.dir, "repo-add", core, o.pkg("a", "1"))
		o.want(os.Remove(o.path("core.files.tar.gz")), nil) // as some operators do
		for _, name := range []string{core, "core.db"} {
			write(o.t, o.path(name+".sig"), signature(read(o.t, o.path(core))))
		}
		o.signer.faults = []error{errRefused}
		o.wantUnchanged(o.dir, func() error { return o.repo("repo-add", o.path(core)) }, errRefused)

		var done atomic.Bool
		var client sync.WaitGroup
		o.signer.during = func() {
			client.Go(func() {
				for !done.Load() {
					before, err1 := os.ReadFile(o.path("core.db"))
					sig, err2 := os.ReadFile(o.path("core.db.sig"))
					after, err3 := os.ReadFile(o.path("core.db"))
					if err := errors.Join(err1, err2, err3); err != nil || bytes.Equal(before, after) && !bytes.Equal(sig, signature(after)) {
						o.t.Errorf("a client got no database, or the signature of another: %v", err)
						return
					}
				}
			})
		}
		err := o.repo("repo-add", o.path(core))
		done.Store(true)
		client.Wait()
		o.want(err, nil)
		o.serves("core", "a-1-1")
	})
}

func TestTheDirectoriesOfTheFirstRepoSignAreTakenOver(t *testing.T) {
	withFixture(t, func(o *fixture) {
		a := o.pkg("a", "1")
		run(o.t, o.dir, "sh", "-ec", `mkdir -p .core/Ab3dEf7h; : >.core/lock; ln -s Ab3dEf7h .core/current; repo-add .core/current/$0 "$1"
			for f in .core/current/*; do ln -s "$f" .; done`, core, a)
		o.want(o.repo("repo-add", o.path(core), o.pkg("b", "1")), nil)
		o.serves("core", "a-1-1", "b-1-1")
	})
}

func TestACopyWhoseLinksWereSkippedIsNoNewRepository(t *testing.T) {
	withFixture(t, func(o *fixture) {
		o.want(o.repo("repo-add", o.path(core), o.pkg("a", "1")), nil)
		run(o.t, o.dir, "find", ".", "-type", "l", "-delete")
		err := o.repo("repo-add", o.path(core), o.pkg("b", "1"))
		if err == nil || !strings.Contains(err.Error(), "has signed versions of it") {
			o.t.Errorf("got %v, want a refusal", err)
		}
	})
}

func TestHooksOfOneRepositoryWaitForEachOther(t *testing.T) {
	withFixture(t, func(o *fixture) {
		o.signer.during = func() { o.want(o.repo("repo-add", o.path(core)), hook.ErrBusy) }
		o.want(o.repo("repo-add", o.path(core)), nil)
		if !strings.Contains(o.output.String(), "waiting for another hook") {
			o.t.Errorf("the wait is not explained:\n%s", &o.output)
		}
	})
}

func TestAllMayReadADatabaseAndItsGroupMayChangeIt(t *testing.T) {
	withFixture(t, func(o *fixture) {
		o.want(os.Chmod(o.dir, os.ModeSetgid|0o775), nil)
		o.signer.during = func() { // as bsdtar leaves it with the umask 077
			o.want(os.Chmod(o.path(".core/pending/"+core), 0o600), nil)
		}
		o.want(o.repo("repo-add", o.path(core)), nil)
		if info, err := os.Stat(o.path(core)); err != nil || info.Mode() != 0o644 {
			o.t.Errorf("the web server cannot read the database: %v, %v", info, err)
		}
		for _, dir := range []string{".core", ".core/current"} {
			if info, err := os.Stat(o.path(dir)); err != nil || info.Mode() != os.ModeDir|os.ModeSetgid|0o775 {
				o.t.Errorf("%s: %v, %v", dir, info, err)
			}
		}
	})
}
