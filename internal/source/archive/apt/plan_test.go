package apt_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/source/archive/apt/apttest"
)

// summary says what a plan builds, with which version of gcc and what it claims.
func summary(p archive.Plan) string {
	gcc := ""
	for _, v := range versions(p.List) {
		if version, ok := strings.CutPrefix(v, "gcc "); ok {
			gcc = version
		}
	}
	names := make([]string, len(p.Published))
	for i, f := range p.Published {
		names[i] = f.Name
	}
	return fmt.Sprintf("%s %s %s with gcc %s: %s", p.Source, p.Version, p.Recipe.Parameters["build"], gcc, strings.Join(names, " "))
}

// A stable update is built without security updates, and a security update with both.
func TestASourceIsFoundByAnyNameAndBuiltWithItsArchive(t *testing.T) {
	t.Parallel()
	main, security := apttest.Stocked(t, "trixie"), apttest.New(t, "trixie-security")
	security.Policy.With = []string{"trixie"}
	for _, v := range []string{"1.0-1", "1.0-2"} {
		main.AddSource(t, apttest.Source{Name: "foo", Version: v})
		main.Add(t, apttest.Package{Name: "libfoo", Version: v, Source: "foo"})
		main.Add(t, apttest.Package{Name: "foo-doc", Version: "2:" + v, Source: "foo (" + v + ")", Architecture: "all"})
		main.Add(t, apttest.Package{Name: "libfoo-udeb", Version: v, Source: "foo", Installer: true})
	}
	for _, a := range []*apttest.Archive{main, security} { // it came to the main archive later
		a.AddSource(t, apttest.Source{Name: "bar", Version: "2"})
		a.Add(t, apttest.Package{Name: "bar", Version: "2"})
	}
	main.Add(t, apttest.Package{Name: "bar", Version: "2+b1", Source: "bar (2)"}) // of another build
	main.AddSource(t, apttest.Source{Name: "beta", Version: "1.0+b2"})            // no binary-only rebuild
	main.Add(t, apttest.Package{Name: "beta", Version: "1.0+b2"})
	security.Add(t, apttest.Package{Name: "gcc", Version: "4:14.2.0-1+deb13u1", Fields: "Depends: libc6\n"})
	main.Publish(t, time.Now())
	security.Publish(t, time.Now())
	keyring := bothKeyrings(t, main, security)
	main.Keyring = keyring
	catalog := mustOpen(t, main, security)
	for _, c := range []struct {
		name, version string
		want          []string
	}{
		{"foo", "", []string{"foo 1.0-2 any with gcc 4:14.2.0-1: libfoo-udeb_1.0-2_amd64.udeb libfoo_1.0-2_amd64.deb", "foo 1.0-2 all with gcc 4:14.2.0-1: foo-doc_1.0-2_all.deb"}},
		{"foo", "1.0-1", []string{"foo 1.0-1 any with gcc 4:14.2.0-1: libfoo-udeb_1.0-1_amd64.udeb libfoo_1.0-1_amd64.deb", "foo 1.0-1 all with gcc 4:14.2.0-1: foo-doc_1.0-1_all.deb"}},
		{"foo-doc", "2:1.0-1", []string{"foo 1.0-1 any with gcc 4:14.2.0-1: libfoo-udeb_1.0-1_amd64.udeb libfoo_1.0-1_amd64.deb", "foo 1.0-1 all with gcc 4:14.2.0-1: foo-doc_1.0-1_all.deb"}},
		{"beta", "", []string{"beta 1.0+b2 any with gcc 4:14.2.0-1: beta_1.0+b2_amd64.deb"}},
		{"bar", "", []string{"bar 2 any with gcc 4:14.2.0-1+deb13u1: bar_2_amd64.deb"}},
	} {
		plans, err := catalog.Plan(t.Context(), archive.Target{Name: c.name, Version: c.version})
		var got []string
		for _, p := range plans {
			got = append(got, summary(p))
		}
		if diff := cmp.Diff(c.want, got); err != nil || diff != "" {
			t.Errorf("%s %s: %v -want +got:\n%s", c.name, c.version, err, diff)
		}
	}
	for name, why := range map[string]string{"foo": "the newest version is 1.0-2", "nobody": "neither a source nor a package"} {
		if _, err := catalog.Plan(t.Context(), archive.Target{Name: name, Version: "3"}); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s 3: got %v, want …%s…", name, err, why)
		}
	}
}

func TestThePlanNamesTheSourceOnEveryMirrorAndTheEnvironment(t *testing.T) {
	t.Parallel()
	a := apttest.Stocked(t, "trixie")
	dsc := a.AddSource(t, apttest.Source{Name: "make", Version: "4.4-1"})
	a.Publish(t, time.Now())
	a.Policy.URLs = append(a.Policy.URLs, "https://mirror.example.org/debian")
	plans, err := mustOpen(t, a).Plan(t.Context(), archive.Target{Name: "make"})
	if err != nil {
		t.Fatal(err)
	}
	p := plans[0]
	if diff := cmp.Diff(map[string]string{"build": "any", "build_options": "nocheck"}, p.Recipe.Parameters); diff != "" {
		t.Error(diff)
	}
	want := attest.Source{
		Name: "make_4.4-1.dsc", SHA256: attest.SHA256(dsc), Size: int64(len(dsc)),
		URLs: []string{a.Policy.URLs[0] + "/pool/main/make_4.4-1.dsc", "https://mirror.example.org/debian/pool/main/make_4.4-1.dsc"},
	}
	if diff := cmp.Diff([]attest.Source{(&apt.Environment{Files: p.Files}).Source(), want}, p.Recipe.Sources[:2]); diff != "" || len(p.Recipe.Sources) != 3 {
		t.Errorf("%d sources, -want +got:\n%s", len(p.Recipe.Sources), diff)
	}
}

func TestASourceIsDownloadedFromEveryArchiveThatHasIt(t *testing.T) {
	t.Parallel()
	main, security := apttest.Stocked(t, "trixie"), apttest.New(t, "trixie-security")
	security.Policy.With = []string{"trixie"}
	main.AddSource(t, apttest.Source{Name: "bar", Version: "1"})
	var want []string
	for _, a := range []*apttest.Archive{security, main} {
		a.AddSource(t, apttest.Source{Name: "bar", Version: "2"})
		a.Add(t, apttest.Package{Name: "bar", Version: "2"})
		a.Publish(t, time.Now())
		want = append(want, a.Policy.URLs[0]+"/pool/main/bar_2.dsc")
	}
	main.Keyring = bothKeyrings(t, main, security)
	plans, err := mustOpen(t, main, security).Plan(t.Context(), archive.Target{Name: "bar"})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, plans[0].Recipe.Sources[0].URLs); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

const rebuilt = `foo (1.0-1+b2) sid; urgency=low, binary-only=yes

  * Rebuild for C:\ and others.

 -- Builder <b@example.org>  Wed, 26 Feb 2025 20:37:14 +0000
`

func TestTheEntryOfABinaryOnlyRebuildComesFromThePackage(t *testing.T) {
	t.Parallel()
	a := apttest.Stocked(t, "trixie")
	a.AddSource(t, apttest.Source{Name: "foo", Version: "1.0-1"})
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if _, err := z.Write([]byte(rebuilt + "\nfoo (1.0-1) sid; urgency=low\n")); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	a.Add(t, apttest.Package{Name: "libfoo-link", Version: "1.0-1+b2", Source: "foo (1.0-1)"})
	a.Add(t, apttest.Package{
		Name: "libfoo", Version: "1.0-1+b2", Source: "foo (1.0-1)", Files: map[string][]byte{"usr/share/doc/libfoo/changelog.Debian.amd64.gz": packed.Bytes()},
	})
	a.Publish(t, time.Now())
	plans, err := mustOpen(t, a).Plan(t.Context(), archive.Target{Name: "libfoo", Version: "1.0-1+b2"})
	if err != nil {
		t.Fatal(err)
	}
	want := `foo (1.0-1+b2) sid; urgency=low, binary-only=yes\n\n  * Rebuild for C:\\ and others.\n\n -- Builder <b@example.org>  Wed, 26 Feb 2025 20:37:14 +0000`
	if got := plans[0].Recipe.Parameters["changelog_entry"]; got != want || plans[0].Version != "1.0-1" {
		t.Errorf("version %s, entry\n%s\nwant\n%s", plans[0].Version, got, want)
	}
	if !slices.ContainsFunc(plans[0].Published, func(p archive.Published) bool { return p.Name == "libfoo_1.0-1+b2_amd64.deb" }) {
		t.Errorf("published: %v", plans[0].Published)
	}
}
