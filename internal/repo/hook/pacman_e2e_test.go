//go:build e2e

package hook_test

import (
	"bytes"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/repo/hook"
)

func TestE2EADatabaseReturnsToEarlierStatesWithNewBytesAndALaterTime(t *testing.T) {
	withFixture(t, func(o *fixture) {
		const core = "core.db.tar" // gzip would add a time of its own
		var last time.Time
		for range 2 {
			o.want(o.repo("repo-add", o.path(core), o.pkg("a", "1")), nil)
			o.serves("core", "a-1-1")
			if !bytes.Contains(unpacked(o.t, o.path("core.files")), []byte("%FILES%\nusr/share/a\n")) {
				o.t.Error("the file list is lost")
			}
			o.want(o.repo("repo-remove", o.path(core), "a"), nil)
			o.serves("core")
			at := modified(o.t, o.path("core.db"))
			if at.Unix() < last.Unix()+2 || !at.Equal(modified(o.t, o.path("core.db.sig"))) {
				o.t.Errorf("modified at %v, two databases after %v", at, last)
			}
			last = at
		}
		if kept, _ := filepath.Glob(o.path(".core/????????")); len(kept) != 2 {
			o.t.Errorf("%q are kept, want the newest two versions", kept)
		}
		run(o.t, o.dir, "repo-add", core, o.pkg("a", "1")) // the operator can stop using the hook
	})
}

func TestE2EEveryNameOfADatabaseWorks(t *testing.T) {
	withFixture(t, func(o *fixture) {
		for i, ending := range []string{"", ".xz", ".zst", ".bz2", ".lz4"} {
			name := fmt.Sprintf("my.db.%d", i)
			o.want(o.repo("repo-add", "-q", o.path(name+".db.tar"+ending), o.pkg("a", "1")), nil)
			o.serves(name, "a-1-1")
		}
		if !bytes.HasPrefix(read(o.t, o.path("my.db.1.db")), []byte("\xfd7zXZ")) {
			o.t.Error("the database is not compressed as its name says")
		}
		o.want(o.repo("repo-add", o.path("core.db")), hook.ErrUsage)
		o.want(o.repo("repo-add", "-q"), hook.ErrUsage)
	})
}

func TestE2ETheOptionsOfRepoAddKeepTheirMeaning(t *testing.T) {
	withFixture(t, func(o *fixture) {
		one, two := o.pkg("a", "1"), o.pkg("a", "2")
		o.want(o.repo("repo-add", "-s", "-k", "ABCD", "--include-sigs", "-v", "-n", o.path(core), one), nil)
		upgrade := func() error { return o.repo("repo-add", "-v", o.path(core), two, "-R") }
		o.signer.faults = []error{errRefused}
		o.wantUnchanged(o.dir, upgrade, errRefused)
		o.want(upgrade(), nil)
		if exists(one) || exists(one+".sig") || !exists(two) {
			o.t.Error("-R did not delete exactly the old package")
		}
		o.want(o.repo("repo-add", "-p", "-R", o.path(core), o.pkg("a", "1")), nil)
		o.serves("core", "a-2-1")
		write(o.t, o.path(core+".sig"), []byte("of something else"))
		if err := upgrade(); err == nil {
			o.t.Error("-v accepts a wrong signature")
		}
	})
}

func TestE2EAnInterruptedChangeOfADatabaseIsFinishedOrCancelled(t *testing.T) {
	withFixture(t, func(o *fixture) {
		one := o.pkg("a", "1")
		o.want(o.repo("repo-add", o.path(core), one), nil)
		o.signer.faults = []error{errTimeout, errTimeout, nil, errRefused}
		o.want(o.repo("repo-add", "-R", o.path(core), o.pkg("a", "2")), errTimeout)
		next := func() error { return o.repo("repo-add", o.path(core), o.pkg("b", "1")) }
		o.want(next(), errTimeout)
		o.signer.findErr = errRefused // wrong settings say nothing about the request
		o.want(next(), errRefused)
		o.serves("core", "a-1-1")
		o.signer.findErr = nil
		o.want(next(), errRefused)
		o.serves("core", "a-2-1")
		if exists(one) {
			o.t.Error("-R was forgotten")
		}

		o.signer.faults = []error{errTimeout, errRefused}
		o.want(o.repo("repo-add", o.path(core), o.pkg("evil", "1")), errTimeout)
		o.want(next(), nil)
		o.serves("core", "a-2-1", "b-1-1")

		for _, answer := range []error{nil, errRefused} {
			o.want(next(), nil)
			o.signer.faults = []error{errTimeout, answer}
			o.want(o.repo("repo-remove", o.path(core), "b"), errTimeout)
			o.want(o.repo("repo-remove", o.path(core), "b"), nil)
			o.serves("core", "a-2-1")
		}
	})
}
