package formats_test

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
	"github.com/reprosign/reprosign/internal/source/archive/formats"
	"github.com/reprosign/reprosign/internal/source/archive/pacman/pacmantest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestUnknownFormatsAreRefused(t *testing.T) {
	t.Parallel()
	a := apttest.Stocked(t, "trixie")
	a.Publish(t, time.Now())
	for _, format := range []policy.IndexFormat{"rpm", ""} {
		other := a.Policy
		other.Format = format
		c := apttest.Config(t.TempDir(), a)
		c.Archives = append(c.Archives, other)
		_, errOne := formats.Open(t.Context(), format, c)
		_, errAll := formats.OpenAll(t.Context(), c)
		for _, err := range []error{errOne, errAll} {
			if err == nil || !strings.Contains(err.Error(), "unknown archive format") {
				t.Errorf("format %q: got %v", format, err)
			}
		}
	}
}

func TestPacmanIsSkippedWithoutPackagingOnlyBesideAnotherFormat(t *testing.T) {
	t.Parallel()
	a := apttest.Stocked(t, "trixie")
	r, forPacman := pacmantest.Sesame(t)
	a.Publish(t, time.Now())
	c := apttest.Config(t.TempDir(), a)
	c.Archives = append(c.Archives, r.Archive)
	var warning string
	c.Warn = func(message string) { warning = message }
	all, err := formats.OpenAll(t.Context(), c)
	if err != nil || !strings.Contains(warning, "pass --packaging URL") {
		t.Fatalf("got %v and the warning %q", err, warning)
	}
	defer all.Close()
	_, errApt := all.For(archive.Target{Format: policy.IndexApt})
	if _, err := all.For(archive.Target{Format: policy.IndexPacman}); errApt != nil || failure.StatusOf(err) != failure.Usage {
		t.Errorf("for apt: %v; for pacman: %v", errApt, err)
	}
	if _, err := all.Next(t.Context(), archive.Try{}); !errors.Is(err, archive.ErrLastTry) {
		t.Errorf("after no try: %v", err)
	}
	c.Packaging = forPacman.Packaging
	forPacman.Packaging = ""
	for _, c := range []archive.Config{c, forPacman} {
		if _, err := formats.OpenAll(t.Context(), c); failure.StatusOf(err) != failure.Usage {
			t.Errorf("--packaging %q: got %v", c.Packaging, err)
		}
	}
}

func TestEveryFormatPlansWhatItOffers(t *testing.T) {
	t.Parallel()
	a := apttest.Stocked(t, "trixie")
	a.AddSource(t, apttest.Source{Name: "sesame", Version: "1"})
	a.Add(t, apttest.Package{Name: "sesame", Version: "1"})
	a.Publish(t, time.Now())
	_, forPacman := pacmantest.Sesame(t)
	configs := map[policy.IndexFormat]archive.Config{policy.IndexApt: apttest.Config(t.TempDir(), a), policy.IndexPacman: forPacman}
	for _, format := range policy.IndexFormats() {
		if format == policy.IndexRPM {
			continue // No archive may have this format.
		}
		catalog, err := formats.Open(t.Context(), format, configs[format])
		if err != nil {
			t.Fatal(err)
		}
		defer catalog.Close()
		source, _ := catalog.Find("sesame", "")
		plans, err := catalog.Plan(t.Context(), archive.Target{Name: source.Name, Version: source.Version})
		if err != nil || len(plans) != len(catalog.Builds(source, "")) {
			t.Fatalf("%s: got %v, %v", format, plans, err)
		}
		p := plans[0]
		if r, err := p.Request(attest.Request{Suite: "stable"}); err != nil || r.Source != "sesame" || r.Architecture != "amd64" || !r.ClaimPublic || r.Suite != "stable" {
			t.Errorf("%s: got %+v, %v", format, r, err)
		}
		if _, err := p.Request(attest.Request{Architecture: "arm64"}); failure.StatusOf(err) != failure.Usage {
			t.Errorf("%s for another architecture: %v", format, err)
		}
		paths, err := p.Download(t.Context(), t.TempDir())
		if err != nil || len(paths) != 1 || attest.SHA256(testkit.Must(os.ReadFile(paths[0]))) != p.Published[0].SHA256 {
			t.Errorf("%s: downloaded %q, %v", format, paths, err)
		}
		if err := p.Discard(); err != nil {
			t.Error(err)
		}
	}
}
