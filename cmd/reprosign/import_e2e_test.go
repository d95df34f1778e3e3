//go:build e2e

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// imports runs the command, and returns what was requested and what it printed.
func (p *archiveUser) imports(t *testing.T, stdin string, args ...string) (requested []string, printed string) {
	t.Helper()
	status, requested, printed := p.tryImport(t.Context(), t, stdin, args...)
	if status != failure.OK {
		t.Fatalf("status %d\n%s", status, printed)
	}
	return requested, printed
}

// tryImport is imports for a run that may fail.
func (p *archiveUser) tryImport(ctx context.Context, t *testing.T, stdin string, args ...string) (status int, requested []string, printed string) {
	t.Helper()
	var out bytes.Buffer
	file := func(name string) string { return filepath.Join(p.dir, name) }
	args = append([]string{"import", "--suite", evidencetest.Suite, "--archive-keyring", p.archive.Keyring, "--cache", file("cache")}, args...)
	status = run(ctx, args, strings.NewReader(stdin), &out, &out, p.environ())
	for _, r := range p.requested(t) {
		requested = append(requested, fmt.Sprintf("%s %s %s", r.Source, r.Version, r.Recipe.Parameters["build"]))
	}
	return status, requested, out.String()
}

// wantImport imports package URLs, or the archive if there are none, and compares what was requested.
func (p *archiveUser) wantImport(t *testing.T, urls string, want ...string) {
	t.Helper()
	target := "-"
	if urls == "" {
		target = "trixie"
	}
	got, printed := p.imports(t, urls, target)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s\n%s", diff, printed)
	}
}

func TestE2EAnArchiveIsRequestedOnceAndThenWhatChanges(t *testing.T) {
	t.Parallel()
	p := newArchiveUser(t)
	p.archive.AddSource(t, apttest.Source{Name: "bar", Version: "2.0-1"})
	p.archive.Add(t, apttest.Package{Name: "bar", Version: "2.0-1", Source: "bar", Architecture: "all"})
	p.archive.Publish(t, time.Now())
	testkit.Check(t, p.coordinator.set(t, "signed"))

	want := []string{"foo 1.0-1 any", "foo 1.0-1 all", "bar 2.0-1 all"}
	got, printed := p.imports(t, "", "trixie:main", "--first", "f*", "--open", "1")
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("-want +got:\n%s\n%s", diff, printed)
	}
	if got, printed := p.imports(t, "", "trixie"); got != nil || !strings.Contains(printed, "Requested 0 sources") {
		t.Errorf("the second run requested %q\n%s", got, printed)
	}
	p.archive.AddSource(t, apttest.Source{Name: "bar", Version: "2.0-2"})
	p.archive.Add(t, apttest.Package{Name: "bar", Version: "2.0-2", Source: "bar", Architecture: "all"})
	p.archive.Publish(t, time.Now().Add(time.Second))
	if got, printed := p.imports(t, "", "trixie", "--changed", "-o", "json"); cmp.Diff([]string{"bar 2.0-2 all"}, got) != "" || !strings.Contains(printed, `"requested": 1`) {
		t.Errorf("after an update %q was requested\n%s", got, printed)
	}
}

func TestE2EWhatIsThereBeforeTheFirstRunIsNoChange(t *testing.T) {
	t.Parallel()
	p := newArchiveUser(t)
	if got, printed := p.imports(t, "", "trixie", "--changed"); got != nil || !strings.Contains(printed, "Remembered 1 source") {
		t.Errorf("the first run requested %q\n%s", got, printed)
	}
	if got, _ := p.imports(t, "", "trixie", "--changed"); got != nil {
		t.Errorf("without a change %q was requested", got)
	}
}

func TestE2EPackageURLsAreImportedFromStandardInput(t *testing.T) {
	t.Parallel()
	p := newArchiveUser(t)
	got, printed := p.imports(t, "\ufeff# libraries\r\npkg:deb/debian/libfoo@1.0-1 # for bar\r\n\r\n", "-")
	if diff := cmp.Diff([]string{"foo 1.0-1 any", "foo 1.0-1 all"}, got); diff != "" {
		t.Errorf("-want +got:\n%s\n%s", diff, printed)
	}
	if want := fmt.Sprintf("%v  foo 1.0-1, build all\nRequested 1 source, 0 could", p.coordinator.fixture.first.ID); !strings.Contains(printed, want) {
		t.Errorf("want %q in:\n%s", want, printed)
	}
}

func TestE2ETheFirstPackagesOfAnEmptyArchiveAreImported(t *testing.T) {
	t.Parallel()
	for _, changed := range []string{"--changed", "--changed=false"} {
		p := newArchiveUser(t)
		p.archive.Clear()
		p.archive.Publish(t, time.Now())
		if got, printed := p.imports(t, "", "trixie:main", changed); got != nil {
			t.Errorf("requested %q\n%s", got, printed)
		}
		p.archive.Stock(t)
		p.archive.AddSource(t, apttest.Source{Name: "bar", Version: "2.0-1"})
		p.archive.Add(t, apttest.Package{Name: "bar", Version: "2.0-1"})
		p.archive.Publish(t, time.Now())
		if got, printed := p.imports(t, "", "trixie", "--changed"); !cmp.Equal(got, []string{"bar 2.0-1 any"}) {
			t.Errorf("after %s, requested %q\n%s", changed, got, printed)
		}
	}
}

func TestE2EAMistypedArchiveIsNotTakenForAnEmptyOne(t *testing.T) {
	t.Parallel()
	p := newArchiveUser(t)
	for name, why := range map[string]string{"trixi": "unknown archive; the suite has trixie", "trixie:mian": "unknown component"} {
		if status, _, printed := p.tryImport(t.Context(), t, "", name); status != failure.Usage || !strings.Contains(printed, why) {
			t.Errorf("%s: status %d\n%s", name, status, printed)
		}
	}
}

func TestE2EUpdatesAreImportedUnlessAURLNamesAVersion(t *testing.T) {
	t.Parallel()
	for urls, want := range map[string][]string{
		"pkg:deb/debian/libfoo\npkg:deb/debian/foo-doc": {"foo 1.0-2 any"},
		"pkg:deb/debian/libfoo@1.0-1":                   nil,
	} {
		p := newArchiveUser(t)
		p.wantImport(t, urls, "foo 1.0-1 any", "foo 1.0-1 all")
		p.wantImport(t, urls)
		p.archive.Clear()
		p.archive.Stock(t)
		p.archive.AddSource(t, apttest.Source{Name: "foo", Version: "1.0-2"})
		p.archive.Add(t, apttest.Package{Name: "libfoo", Version: "1.0-2", Source: "foo"})
		p.archive.Publish(t, time.Now())
		p.wantImport(t, urls, want...)
	}
}

func TestE2ETypeVendorAndArchitectureOfAnImportedURLCount(t *testing.T) {
	t.Parallel()
	p := newArchiveUser(t)
	for url, why := range map[string]string{"pkg:alpm/arch/foo": `type "alpm"`, "pkg:deb/debian/foo?arch=s390x": "a package for s390x", "pkg:deb/ubuntu/foo": "the vendor of archive trixie"} {
		if status, got, printed := p.tryImport(t.Context(), t, url, "-"); status != failure.Usage || got != nil || !strings.Contains(printed, why) {
			t.Errorf("%s: status %d, requested %q\n%s", url, status, got, printed)
		}
	}
	p.wantImport(t, "pkg:deb/debian/foo?arch=all", "foo 1.0-1 all")
	p.wantImport(t, "pkg:deb/debian/foo?arch=amd64\npkg:deb/debian/foo?arch=source", "foo 1.0-1 any")
}

func TestE2EABuildThatIsPublishedLaterIsImported(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"--changed", "--changed=false"} {
		p := newArchiveUser(t)
		p.archive.AddSource(t, apttest.Source{Name: "bar", Version: "2.0-1"})
		p.archive.Add(t, apttest.Package{Name: "bar-doc", Version: "2.0-1", Source: "bar", Architecture: "all"})
		p.archive.Publish(t, time.Now())
		p.imports(t, "", first)
		p.archive.Add(t, apttest.Package{Name: "bar", Version: "2.0-1"})
		p.archive.Publish(t, time.Now())
		p.wantImport(t, "", "bar 2.0-1 any")
	}
}

func TestE2EWhatAnEarlierVersionImportedIsNotRequestedAgain(t *testing.T) {
	t.Parallel()
	p := newArchiveUser(t)
	state := filepath.Join(p.dir, "state")
	if err := errors.Join(
		os.WriteFile(state, []byte("foo 1.0-1\nlibfoo \n"), 0o600), os.WriteFile(state+".open", fmt.Appendln(nil, p.coordinator.fixture.first.ID), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	if got, printed := p.imports(t, "", "--state", state); got != nil {
		t.Errorf("requested %q\n%s", got, printed)
	}
}

// untilLook returns a context that ends when the coordinator is asked about a release for the nth time.
func (p *archiveUser) untilLook(t *testing.T, n int) context.Context {
	t.Helper()
	ctx, interrupt := context.WithCancel(t.Context())
	t.Cleanup(interrupt)
	p.coordinator.mu.Lock()
	defer p.coordinator.mu.Unlock()
	p.coordinator.onStatus = func() {
		n--
		if n == 0 {
			interrupt()
		}
	}
	return ctx
}

func TestE2EAReleaseThatIsNotShownYetCountsAsOpen(t *testing.T) {
	t.Parallel()
	p := newArchiveUser(t)
	if _, got, printed := p.tryImport(p.untilLook(t, 2), t, "", "--open", "1"); len(got) != 1 {
		t.Errorf("requested %q\n%s", got, printed)
	}
}

func TestE2EImportWaitsForTheReleasesOfEarlierRuns(t *testing.T) {
	t.Parallel()
	p := newArchiveUser(t)
	testkit.Check(t, p.coordinator.set(t, "building"))
	p.wantImport(t, "pkg:deb/debian/foo?arch=all", "foo 1.0-1 all")

	ctx := p.untilLook(t, 2) // every run begins with one
	if _, got, printed := p.tryImport(ctx, t, "", "--open", "1"); got != nil || ctx.Err() == nil {
		t.Fatalf("requested %q without a look at the open release\n%s", got, printed)
	}

	testkit.Check(t, p.coordinator.set(t, "signed"))
	if got, printed := p.imports(t, "", "--open", "1"); !cmp.Equal(got, []string{"foo 1.0-1 any"}) {
		t.Errorf("after the release ended, %q was requested\n%s", got, printed)
	}
}
