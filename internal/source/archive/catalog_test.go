package archive_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/archivetest"
)

func TestUnknownFormatsAreRefused(t *testing.T) {
	t.Parallel()
	a := stocked(t, "trixie")
	a.Publish(t, time.Now())
	for _, format := range []policy.IndexFormat{"rpm", ""} {
		other := a.Policy
		other.Format = format
		c := configOf(t.TempDir(), a)
		c.Archives = append(c.Archives, other)
		_, errOne := archive.Open(t.Context(), format, c)
		_, errAll := archive.OpenAll(t.Context(), c)
		for _, err := range []error{errOne, errAll} {
			if err == nil || !strings.Contains(err.Error(), "unknown archive format") {
				t.Errorf("format %q: got %v", format, err)
			}
		}
	}
}

func TestPacmanIsSkippedWithoutPackagingOnlyBesideAnotherFormat(t *testing.T) {
	t.Parallel()
	a, s := stocked(t, "trixie"), newShop(t)
	a.Publish(t, time.Now())
	c := configOf(t.TempDir(), a)
	c.Archives = append(c.Archives, s.Archive)
	var warning string
	c.Warn = func(message string) { warning = message }
	all, err := archive.OpenAll(t.Context(), c)
	if err != nil || !strings.Contains(warning, "give --packaging URL") {
		t.Fatalf("got %v and the warning %q", err, warning)
	}
	defer all.Close()
	_, errApt := all.For(archive.Target{Format: policy.IndexApt})
	if _, err := all.For(sesame); errApt != nil || failure.StatusOf(err) != failure.Usage {
		t.Errorf("for apt: %v; for pacman: %v", errApt, err)
	}
	if _, err := all.Next(t.Context(), archive.Try{}); !errors.Is(err, archive.ErrLastTry) {
		t.Errorf("after no try: %v", err)
	}
	c.Packaging, s.Packaging = s.dir, ""
	for _, c := range []archive.Config{c, s.Config} {
		if _, err := archive.OpenAll(t.Context(), c); failure.StatusOf(err) != failure.Usage {
			t.Errorf("--packaging %q: got %v", c.Packaging, err)
		}
	}
}

func TestEveryFormatPlansWhatItOffers(t *testing.T) {
	t.Parallel()
	a := stocked(t, "trixie")
	a.AddSource(t, archivetest.Source{Name: "sesame", Version: "1"})
	a.Add(t, archivetest.Package{Name: "sesame", Version: "1"})
	a.Publish(t, time.Now())
	configs := map[policy.IndexFormat]archive.Config{policy.IndexApt: configOf(t.TempDir(), a), policy.IndexPacman: newShop(t).Config}
	for _, format := range policy.IndexFormats() {
		catalog, err := archive.Open(t.Context(), format, configs[format])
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
		if err != nil || len(paths) != 1 || attest.SHA256(read(t, paths[0])) != p.Published[0].SHA256 {
			t.Errorf("%s: downloaded %q, %v", format, paths, err)
		}
		if err := p.Discard(); err != nil {
			t.Error(err)
		}
	}
}
