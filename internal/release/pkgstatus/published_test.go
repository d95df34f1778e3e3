package pkgstatus_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// kindsOfTries are the tries that the cases below name.
var kindsOfTries = map[string]pkgstatus.Try{
	"signed":        {Result: pkgstatus.Equal},
	"building":      {Result: pkgstatus.Waiting},
	"differs":       {Result: pkgstatus.Differs},
	"fails":         {Result: pkgstatus.Failed},
	"tampered":      {Result: pkgstatus.Differs, Claimed: true, RebuildsAgree: true},
	"git-differs":   {Result: pkgstatus.Differs, Recipe: attest.Recipe{Backend: attest.GitBackend}},
	"dsc-signed":    {Result: pkgstatus.Equal, Recipe: attest.Recipe{Backend: "debian"}},
	"dsc-differs":   {Result: pkgstatus.Differs, Recipe: attest.Recipe{Backend: "debian"}},
	"import-varies": {Result: pkgstatus.Differs, Claimed: true, MeasuresPublished: true},
	"import-other":  {Result: pkgstatus.Differs, Claimed: true, MeasuresPublished: true, RebuildsAgree: true},
}

// packageWith returns a package whose version 1 has the first tries, version 2 the second, and so on.
// Each text names kinds of tries. It is empty if all releases of the version are withdrawn.
func packageWith(versions ...string) pkgstatus.Package {
	p := pkgstatus.Package{Order: pkgstatus.Order("debian")}
	tries := map[string][]pkgstatus.Try{}
	for i, kinds := range versions {
		version := fmt.Sprint(i + 1)
		p.Versions = append(p.Versions, version)
		for kind := range strings.FieldsSeq(kinds) {
			try := kindsOfTries[kind]
			try.Version = version
			try.Release = attest.SHA256([]byte(version + kind))
			tries[version] = append(tries[version], try)
		}
	}
	p.Tries = func(version string) ([]pkgstatus.Try, error) { return tries[version], nil }
	return p
}

func describe(p pkgstatus.Published) string {
	said := strings.TrimSpace(p.Version + " " + string(p.Rating))
	if !p.Refused.IsZero() {
		said += "; refused: " + string(p.RefusedBecause)
	}
	return said
}

func TestWhichVersionIsPublishedWithoutAnIndex(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		versions []string
		want     string
	}{
		"the newest signed version":         {[]string{"signed", "signed"}, "2 equal"},
		"not a version that is building":    {[]string{"signed", "building"}, "1 equal"},
		"not a withdrawn version":           {[]string{"signed", ""}, "1 equal"},
		"not a tampered build":              {[]string{"signed", "tampered"}, "1 equal; refused: publisher-differs"},
		"not a refused tag":                 {[]string{"signed", "fails", "git-differs", "building"}, "1 equal; refused: not-reproduced"},
		"a later version ends a refusal":    {[]string{"tampered", "signed"}, "2 equal"},
		"nothing during the first build":    {[]string{"building"}, ""},
		"nothing after a first refused tag": {[]string{"git-differs"}, "; refused: not-reproduced"},
		"nothing after a first bad claim":   {[]string{"tampered"}, "; refused: publisher-differs"},
		"an import that is not reproduced":  {[]string{"signed", "import-varies", "building"}, "2 not-reproduced"},
		"an import that differs":            {[]string{"signed", "import-other"}, "2 publisher-differs"},
		"a distribution's source":           {[]string{"signed", "dsc-differs"}, "2 not-reproduced"},
		"a package that never reproduced":   {[]string{"differs", "fails"}, "2 failed"},
	} {
		if got := describe(testkit.Must(packageWith(c.versions...).Published())); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAnIndexDecidesWhichVersionIsPublished(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		offered  string
		versions []string
		want     string
	}{
		"a later version is only signed":   {"1", []string{"signed", "signed"}, "1 equal"},
		"a later version is refused":       {"1", []string{"signed", "dsc-differs"}, "1 equal; refused: not-reproduced"},
		"a refused version is exempt":      {"2", []string{"signed", "differs"}, "2 not-reproduced"},
		"the highest of several":           {"2 1", []string{"signed", "fails"}, "2 failed"},
		"a withdrawn version is listed":    {"2", []string{"signed", ""}, "2 withdrawn"},
		"it was never submitted":           {"3", []string{"signed", "differs"}, "3 not-rebuilt"},
		"it is building":                   {"2", []string{"signed", "building"}, "2 not-rebuilt"},
		"a signed file that is no package": {"", []string{"signed"}, "1 equal"},
		"a package that was removed":       {"", []string{"dsc-signed"}, ""},
		"a first release is refused":       {"", []string{"dsc-differs"}, "; refused: not-reproduced"},
	} {
		p := packageWith(c.versions...)
		p.HasIndex = true
		p.Offered = strings.Fields(c.offered)
		if got := describe(testkit.Must(p.Published())); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAResultHoldsWhileItsVersionIsBuiltAgain(t *testing.T) {
	t.Parallel()
	p := packageWith("signed", "import-varies building")
	p.Before = testkit.Must(packageWith("signed", "import-varies").Published())
	got := testkit.Must(p.Published())
	if describe(got) != "2 not-reproduced" {
		t.Errorf("got %q, want the result of the first try", describe(got))
	}
	if !slices.Equal(got.Releases, p.Before.Releases) {
		t.Errorf("got the releases %v, want the first try", got.Releases)
	}
}

func TestAWithdrawnResultDoesNotHoldWhileItsVersionIsBuiltAgain(t *testing.T) {
	t.Parallel()
	p := packageWith("signed", "building")
	p.Before = testkit.Must(packageWith("signed", "signed").Published())
	if got := describe(testkit.Must(p.Published())); got != "1 equal" {
		t.Errorf("got %q, want the version before", got)
	}
}
