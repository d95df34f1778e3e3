package coverage

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// oneTag is a log in which a tag has produced every file that it is asked about.
type oneTag struct {
	*translog.Follower

	source, version string
}

var contentOfTag = attest.Digest{1}

func (oneTag) DecidedFile(_, _ string) (attest.Digest, bool) { return contentOfTag, true }
func (oneTag) DecidedFromTag(_, _ string) bool               { return true }
func (g oneTag) DecidedSource(_, _ string) (string, string)  { return g.source, g.version }

// reading is a package as which a publisher may try to list a file.
type reading struct{ name, version, architecture string }

// readingsOf returns every way to cut a name, a version and an architecture out of a file name, in this
// order. The version begins where the name ends.
func readingsOf(file string) []reading {
	var cuts []int
	for i, c := range file {
		if strings.ContainsRune("_-.", c) {
			cuts = append(cuts, i)
		}
	}
	var all []reading
	for name := range cuts {
		for version := name + 1; version < len(cuts); version++ {
			for begin := version; begin < len(cuts); begin++ {
				for _, end := range cuts[begin+1:] {
					r := reading{file[:cuts[name]], file[cuts[name]+1 : cuts[version]], file[cuts[begin]+1 : end]}
					all = append(all, r)
					if bare, hasV := strings.CutPrefix(r.version, "v"); hasV {
						all = append(all, reading{r.name, bare, r.architecture})
					}
				}
			}
		}
	}
	// These are irregular whatever the name is, and would only take time.
	return slices.DeleteFunc(all, func(r reading) bool { return strings.Contains(r.version, "_") || strings.Contains(r.architecture, ".") })
}

// coveredReadings returns the readings of a file that the signer accepts, with or without a field Source.
func (g oneTag) coveredReadings(t *testing.T, file string) []reading {
	t.Helper()
	var list strings.Builder
	for _, r := range readingsOf(file) {
		for _, source := range []string{"", g.source, g.source + " (" + g.version + ")"} {
			fmt.Fprintf(&list, "Package: %s\nVersion: %s\nArchitecture: %s\nSource: %s\nFilename: %s\nSize: 1\nSHA256: %v\n\n",
				r.name, r.version, r.architecture, source, file, contentOfTag)
		}
	}
	format, err := indexformat.Lookup(policy.IndexApt)
	if err != nil {
		t.Fatal(err)
	}
	e := &evaluation{format: format, suites: []string{"stable"}}
	e.useHistory(g)
	var covered []reading
	err = repoindex.ReadParagraphs(strings.NewReader(list.String()), func(p *repoindex.Paragraph) error {
		entry, err := p.Entry()
		if err != nil {
			return err
		}
		l := &Listing{format: format}
		if err := l.addEntry(entry); err != nil {
			return err
		}
		if why, _ := e.findDecision(l.packages[0]); why == "" {
			covered = append(covered, reading{entry.Name, entry.Version, entry.Architecture})
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return slices.Compact(covered)
}

// withOneMorePart continues some names in each way that resembles a part of a file name.
func withOneMorePart(names ...string) []string {
	var longer []string
	for _, name := range names {
		for _, separator := range []string{"_", "-", "."} {
			for _, part := range []string{"b", "2", "v2", "amd64"} {
				longer = append(longer, name+separator+part)
			}
		}
	}
	return longer
}

func TestAFileWithAnUnderscoreInItsNamePassesForNoOtherPackage(t *testing.T) {
	t.Parallel()
	type build struct{ source, name, layout string }
	usual := []string{"%s_%s_amd64.deb", "%s_v%s_linux_amd64.deb", "%s_%s_amd64_softfloat.deb"}
	var builds []build
	for _, layout := range append([]string{"%s-%s_amd64.deb", "%s.%s.amd64.deb"}, usual...) {
		for _, name := range append(withOneMorePart("a"), withOneMorePart(withOneMorePart("a")...)...) {
			if strings.Contains(name, "_") {
				builds = append(builds, build{name, name, layout})
			}
		}
		builds = append(builds, build{"a_b", "a_b-2", layout}, build{"a_b", "a-b", layout}, build{"a", "a-b_c", layout})
	}
	for _, name := range withOneMorePart("a_b-c", "a_b-c_2") {
		builds = append(builds, build{"a_b", name, usual[0]})
	}
	builds = append(builds, build{"a_b", "a_b-c_9", "%[1]s_amd64.deb"}) // This file name has no version.

	likeVersion := regexp.MustCompile(`[-_.]v?2`)
	for _, b := range builds {
		for _, version := range []string{"2", "2.2"} {
			file := fmt.Sprintf(b.layout, b.name, version)
			var want []reading
			if slices.Contains(usual, b.layout) && !likeVersion.MatchString(b.name) {
				want = []reading{{b.name, version, "amd64"}}
			}
			if got := (oneTag{translog.NewFollower(nil), b.source, version}).coveredReadings(t, file); !slices.Equal(got, want) {
				t.Errorf("%s of the source %s is covered as %v, want %v", file, b.source, got, want)
			}
		}
	}
}
