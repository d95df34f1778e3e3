package goreleaser

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	packagefile "github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/lint"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
)

// indexFormats maps the package formats whose publication is previewed to the formats of
// their indexes. The preview tells the maintainer, before anything is built, which packages
// reprosign publish would leave out or reject.
var indexFormats = map[string]policy.IndexFormat{"deb": policy.IndexApt, "archlinux": policy.IndexPacman}

// expectPackage records the package that the script would make for a sample version, for
// [translator.previewPublication]. It ignores formats that are not in indexFormats. file is
// empty if nfpm chooses the name.
func (s scope) expectPackage(format, arch, file string) {
	index, isListable := indexFormats[format]
	// The preview compares each package with all others, so the work that is counted toward
	// [MaxWork] grows with their number.
	if !isListable || !s.t.spend(maxText+len(s.t.expected)) {
		return
	}
	name := s.t.sample(s.fields["PackageName"], 0)
	version := s.sampleVersion()
	d := packagefile.Description{
		Kind: packageEndings[format], Name: name, Version: version, Source: name, SourceVersion: version,
		Architecture: repodir.ClientsArchitecture(index, arch),
	}
	s.t.expected = append(s.t.expected, repodir.PackageFile{Description: d, Path: s.t.sample(file, 0), Ending: "." + d.Kind})
}

// sampleVersion returns a version that a package could have, with its revision.
func (s scope) sampleVersion() string {
	return s.t.sample(s.fields["Version"], 0) + "-" + cmp.Or(s.fields["Release"], "1")
}

// previewPublication adds notes and warnings about the packages that reprosign publish
// would leave out or reject.
func (t *translator) previewPublication(s scope) {
	// The messages should say VERSION in place of the made-up sample version.
	withoutSample := strings.NewReplacer(t.sample(s.fields["Version"], 0), "VERSION")
	// The argument true states that the release is built from a Git tag.
	preview := repodir.PreviewPackages(t.expected, true)
	for _, choice := range preview.Choices {
		t.notef("%s", withoutSample.Replace(choice.String()))
	}
	for _, warning := range preview.Warnings {
		t.warnf("%s", withoutSample.Replace(warning))
	}
}

// relationSetting is a setting in GoReleaser's section nfpms that lists related packages,
// with the name of the relation in a deb's control file and in an rpm.
type relationSetting struct{ name, debField, rpmKind string }

var relationSettings = []relationSetting{
	{"dependencies", "Depends", "requires"},
	{"recommends", "Recommends", "recommends"},
	{"suggests", "Suggests", "suggests"},
	{"provides", "Provides", "provides"},
	{"conflicts", "Conflicts", "conflicts"},
	{"replaces", "Replaces", "obsoletes"},
}

// warnOfUnreadableFields checks the relationSettings of n, an entry of nfpms, if format is
// deb or rpm. It warns of values that would make reprosign publish reject the package or
// print a warning.
func (s scope) warnOfUnreadableFields(n *node, format string) {
	if format != "deb" && format != "rpm" {
		return
	}
	for _, setting := range relationSettings {
		for _, item := range cmp.Or(n.Get("overrides").Get(format).Get(setting.name), n.Get(setting.name)).Items() {
			value := s.t.sample(s.textOr(item, ""), 0)
			if value == "" || strings.Contains(value, "$") { // nfpm drops empty items, and expands variables.
				continue
			}
			faults, doubts := setting.check(format, value)
			for _, fault := range faults {
				s.t.warnf("publish would refuse the %ss because of line %d: %s", format, item.Line, fault.String())
			}
			for _, doubt := range doubts {
				s.t.warnf("publish would warn of the %ss because of line %d: %s", format, item.Line, doubt.String())
			}
		}
	}
}

// check validates value as this setting of a deb or an rpm. faults make reprosign publish
// reject the package, and doubts only cause a warning.
func (r relationSetting) check(format, value string) (faults, doubts []lint.Fault) {
	if format == "deb" {
		return lint.InControl(r.debField + ": " + value + "\n"), nil
	}
	relation, ok := rpmRelation(strings.TrimSpace(value))
	if !ok {
		return nil, nil
	}
	var p rpmindex.Package
	p.Relations[slices.Index(rpmindex.RelationKinds[:], r.rpmKind)] = []rpmindex.Relation{relation}
	return lint.InRPM(&p)
}

var (
	relationParts  = regexp.MustCompile(`([^\s<=>]*)\s*([<=>]*)\s*(.*)`)
	rpmComparisons = map[string]string{"": "", "<": "LT", "<=": "LE", "=": "EQ", ">=": "GE", ">": "GT"}
)

// rpmRelation splits value into name, operator and version, as nfpm does for an rpm. It
// returns false if nfpm itself refuses the operator.
func rpmRelation(value string) (_ rpmindex.Relation, ok bool) {
	if strings.HasPrefix(value, "(") && strings.HasSuffix(value, ")") {
		return rpmindex.Relation{Name: value}, true
	}
	parts := relationParts.FindStringSubmatch(value)
	comparison, ok := rpmComparisons[parts[2]]
	return rpmindex.Relation{Name: parts[1], Comparison: comparison, Version: parts[3]}, ok
}
