package lint_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/lint"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// controlFields has a part of the message for each field, or "" if clients accept the field.
var controlFields = map[string]string{
	"Package: Odd_Name+":                  "",
	"Version: +1:2:3-4-5~a":               "",
	"Depends:\nBugs: a":                   "",
	"Depends: a:any(>1)|B (1.0),\n\tc":    "",
	"Optional: a (=1)":                    "",
	"Essential: YES":                      "",
	"Priority: whenever":                  "",
	"Built-Using: a >= 1":                 "",
	"Conffiles:\n /etc/a 00":              "",
	"Depends: a, good >= 1.0":             `dpkg refuses "good >= 1.0" in the field Depends; write "good (>= 1.0)"`,
	"pre-DEPENDS: a,\n good>v1":           `write "good (>> 1)"`,
	"Breaks: good (== 1.0":                `write "good (= 1.0)"`,
	"Depends: good (= )":                  `write "name" or "name (= 1.0)"`,
	"Depends: ${shlibs:Depends}":          `write "name" or`,
	"Depends: a [amd64]":                  `write "name" or`,
	"Depends: a (=1)":                     `apt 2.6 refuses "a (=1)" in the field Depends; write "a (= 1)"`,
	"Depends: a,":                         "only between two packages",
	"Depends:\n a":                        "begin the list on the line",
	"Conflicts: a | b":                    "a comma in place of |",
	"Provides: a (>= 1)":                  `write "a (= 1)"`,
	"Provides:":                           "leave the empty field out",
	"Version: v1.5.5":                     `dpkg refuses "v1.5.5" in the field Version; write "1.5.5"`,
	"Version: 1.0_2-":                     `write "1.0.2"`,
	"Version: 2147483648:1":               "such as 1.0",
	"Package: @scope/app":                 `write "scope-app"`,
	"Essential: true":                     "write yes or no",
	"Architecture: all\nMulti-Arch: same": "write no or foreign or allowed",
	"Priority: extras":                    `write "extra"`,
	"Description-md5: 0":                  "32 hexadecimal digits",
	"Conffiles: /etc/a":                   "the file conffiles",
	"Triggers-Pending: a":                 "only dpkg may write it",
	"Size:":                               "belongs in the index",
	"Bugs: a\n ":                          "end the control file",
	"X: 1":                                "at least two characters",
}

func wantFault(t *testing.T, input string, faults []lint.Fault, want string) {
	t.Helper()
	if want == "" && len(faults) > 0 {
		t.Errorf("%q is refused: %v", input, faults)
	}
	if !strings.Contains(fmt.Sprint(faults), want) {
		t.Errorf("%q: got %v, want %s", input, faults, want)
	}
}

func TestAFaultInAControlFileNamesTheRightSpelling(t *testing.T) {
	t.Parallel()
	for text, want := range controlFields {
		wantFault(t, text, lint.InControl(text+"\n"), want)
	}
}

func TestAFaultInAPacmanPackageNamesTheRightSpelling(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"pkgname = @Odd~name":      "",
		"pkgver = v1.5.5-1":        "",
		"depend = a>=1: if  b = 2": "",
		"conflict = a < 1":         "",
		"url=anything":             "",
		"depend = good >= 1.0":     `pacman refuses "good >= 1.0" in the field depend; write "good>=1.0"`,
		"depend = good (>> 1.0)":   `write "good>1.0"`,
		"depend=good":              `write "depend = good"`,
		"group = ":                 "leave the empty field out",
		"size = 1 ":                `write "size = 1"`,
		"xdata = a":                "write NAME=VALUE",
		"pkgname = .a":             `write "a"`,
		"pkgver = 1.0":             `write "1.0-1"`,
		"pkgver = 1.0-rc1-1":       `write "1.0_rc1-1"`,
	} {
		wantFault(t, line, lint.InPackageInfo("pkgname = a\npkgver = 1-1\n"+line), want)
	}
}

var goodEntry = "SHA256: " + strings.Repeat("aB", 32) +
	"\nPackage: a\nVersion: 1:1.0-1\nMulti-Arch: same\nDepends: b (>= 1),\n c | d\nDescription: text\n Version: none\n\n"

func TestEveryFaultOfALongListIsFound(t *testing.T) {
	t.Parallel()
	const pairs = 20_000
	for _, lineEnd := range []string{"\n", "\r\n"} {
		pair := strings.ReplaceAll(goodEntry+"Version : v1\nPackage: bad\n\n", "\n", lineEnd)
		list := strings.TrimSpace(strings.Repeat(pair, pairs))
		found := testkit.Must(lint.InList(strings.NewReader(list))).Findings
		if len(found) != pairs {
			t.Errorf("with %q: got %d faults, want %d", lineEnd, len(found), pairs)
		}
		if slices.ContainsFunc(found, func(f lint.Finding) bool { return f.Name != "bad" }) {
			t.Errorf("with %q: another package is blamed", lineEnd)
		}
	}
}

func TestAGoodEntryCostsNoAllocation(t *testing.T) {
	const entries = 10_000
	list := strings.Repeat(goodEntry, entries)
	allocations := testing.AllocsPerRun(1, func() { testkit.Must(lint.InList(strings.NewReader(list))) })
	if allocations > entries/10 {
		t.Errorf("%v allocations for %d entries", allocations, entries)
	}
}

func FuzzAListHasTheFilesThatTheSignerReads(f *testing.F) {
	for text := range controlFields {
		f.Add(goodEntry + strings.TrimSuffix(goodEntry, "\n") + text)
	}
	f.Fuzz(func(t *testing.T, list string) {
		report, _ := lint.InList(strings.NewReader(list))
		var want []attest.Digest
		err := repoindex.ReadParagraphs(strings.NewReader(list), func(p *repoindex.Paragraph) error {
			e, err := p.Entry()
			want = append(want, e.SHA256)
			return err
		})
		if err != nil {
			return
		}
		attest.SortDigests(want)
		attest.SortDigests(report.Files)
		if !slices.Equal(report.Files, want) {
			t.Errorf("got %v, want %v", report.Files, want)
		}
	})
}

func FuzzEveryFaultHasARemedyAndItsSpellingIsAccepted(f *testing.F) {
	for _, value := range []string{"good >= 1.0", "v1.5.5", "a (=1), b|c", "extras"} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		for _, fault := range lint.InPackageInfo("depend = " + value + "\npkgver = " + value) {
			if fault.Spelling+fault.Rule == "" {
				t.Errorf("no remedy: %v", fault)
			}
		}
		for _, name := range []string{"Package", "Version", "Depends", "Provides", "Priority"} {
			for _, fault := range lint.InControl(name + ": " + value + "\n") {
				if fault.Spelling != "" {
					wantFault(t, fault.Spelling, lint.InControl(fault.Field+": "+fault.Spelling+"\n"), "")
				}
			}
		}
	})
}
