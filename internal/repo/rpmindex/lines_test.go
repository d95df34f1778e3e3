package rpmindex_test

import (
	"encoding/xml"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// hello returns a package with every field, and each kind of relation and of file.
func hello() *rpmindex.Package {
	return &rpmindex.Package{
		Name: "hello", Version: "1.0~rc1", Release: "2.el9", Epoch: 3, Architecture: "x86_64", SourceRPM: "greeter-1.0~rc1-2.el9.src.rpm",
		Summary: "Greets <you> & me", Description: "Two\nlines, an \x1b escape and Latin-1: \xe9", Packager: "Example <rpm@example.org>",
		URL: "https://example.org/?a&b", License: "Apache-2.0", Vendor: `"Example"`, Group: "Unspecified", BuildHost: "reproducible",
		BuildTime: 1_700_000_000, InstalledSize: 5_000_000_000,
		Relations: [...][]rpmindex.Relation{
			{{Name: "hello", Comparison: "EQ", Version: "3:1.0~rc1-2.el9"}},
			{{Name: "/bin/sh", IsPre: true}, {Name: "lib", Comparison: "GE", Version: "2"}, {Name: "(a >= 1 or b)"}},
			{{Name: "rival", Comparison: "LT", Version: "1-1"}},
			{{Name: "old", Comparison: "LE", Version: "1:0"}},
			{{Name: "suggested", Comparison: "GT", Version: "1"}},
			{{Name: "enhanced"}},
			{{Name: "recommended"}},
			{{Name: "(c and d)"}},
		},
		Files: []rpmindex.File{
			{Directory: "/etc/", Name: "hello.conf"},
			{Directory: "/opt/", Name: "hello", Type: "dir"},
			{Directory: "/usr/bin/", Name: "hello"},
			{Directory: "/usr/lib/", Name: "sendmail", Type: "ghost"},
			{Directory: "/usr/share/doc/", Name: "Q&A"},
		},
		SHA256: attest.Digest{1}, Size: 7000, HeaderStart: 4500, HeaderEnd: 6500,
	}
}

var helloPath = pkgname.RPMPath{Built: attest.Digest{2}, Header: attest.Digest{5}, Certificate: strings.Repeat("A", 40), FileName: "hello.rpm"}

func TestAnEntryKnowsAPackageByTheFileThatWasBuilt(t *testing.T) {
	t.Parallel()
	e := testkit.Must(testkit.Must(hello().Lines(helloPath)).Entry())
	for _, field := range [][2]string{
		{e.Name, "hello"},
		{e.Version, "3:1.0~rc1-2.el9"},
		{e.Architecture, "x86_64"},
		{e.Source, "greeter"},
		{e.SourceVersion, "1.0~rc1-2.el9"},
		{e.File, helloPath.String()},
		{e.SHA256.String(), helloPath.Built.String()},
		{e.Served.String(), hello().SHA256.String()},
	} {
		if field[0] != field[1] {
			t.Errorf("got %q, want %q", field[0], field[1])
		}
	}
}

func TestAPackageThatNoIndexCanStateIsRefused(t *testing.T) {
	t.Parallel()
	longPath := rpmindex.File{Directory: strings.Repeat("/a", 1<<19) + "/", Name: "b"}
	for want, change := range map[string]func(*rpmindex.Package){
		`its name "a</name>"`:          func(p *rpmindex.Package) { p.Name = "a</name>" },
		`its version "1:2"`:            func(p *rpmindex.Package) { p.Version = "1:2" },
		`its architecture ""`:          func(p *rpmindex.Package) { p.Architecture = "" },
		`"1-2" contains a hyphen`:      func(p *rpmindex.Package) { p.Release = "1-2" },
		`the vendor "\xe9" is not UTF`: func(p *rpmindex.Package) { p.Vendor = "\xe9" },
		`the path "a\x01" is not UTF`:  func(p *rpmindex.Package) { p.Files[4].Name = "a\x01" },
		`the relation "a\x00b" is not`: func(p *rpmindex.Package) { p.Relations[1][0].Name = "a\x00b" },
		"has more than 16 MiB; split": func(p *rpmindex.Package) {
			for range 100_000 { // A header needs little room for these 100 GiB.
				p.Files = append(p.Files, longPath)
			}
		},
	} {
		p := hello()
		change(p)
		if _, err := p.Lines(helloPath); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// parsedEntry is what an XML parser finds in a line of the primary list.
type parsedEntry struct {
	Names       []string `xml:"name"`
	Description string   `xml:"description"`
	Vendor      string   `xml:"format>vendor"`
	Requires    []struct {
		Name string `xml:"name,attr"`
	} `xml:"format>requires>entry"`
	Files []string `xml:"format>file"`
}

func FuzzTextFromAPackageStaysText(f *testing.F) {
	for _, text := range []string{"plain", `"/><rpm:entry name="x`, "</description><name>x</name>", "]]>&e;<!--", "a\r\n\tb", "\xff\x00\ufffe"} {
		f.Add(text, text)
		f.Add(text, "exact")
	}
	f.Fuzz(func(t *testing.T, prose, exact string) {
		p := hello()
		p.Description = prose
		p.Vendor = exact
		p.Relations[1] = []rpmindex.Relation{{Name: exact}}
		p.Files = []rpmindex.File{{Directory: "/opt/", Name: exact}}
		lines, err := p.Lines(helloPath)
		if err != nil {
			return
		}
		if strings.ContainsAny(strings.Join(lines[:], ""), "\r\n") {
			t.Fatalf("an entry has several lines: %q", lines)
		}
		var got parsedEntry
		testkit.Check(t, xml.Unmarshal([]byte(lines[0]), &got))
		if len(got.Names) != 1 || len(got.Requires) != 1 || len(got.Files) != 1 {
			t.Fatalf("the entry has other elements: %+v", got)
		}
		for _, text := range []string{got.Vendor, got.Requires[0].Name, strings.TrimPrefix(got.Files[0], "/opt/")} {
			if text != exact {
				t.Errorf("clients read %q as %q", exact, text)
			}
		}
		if utf8.RuneCountInString(got.Description) != utf8.RuneCountInString(prose) {
			t.Errorf("clients read the description %q as %q", prose, got.Description)
		}
	})
}
