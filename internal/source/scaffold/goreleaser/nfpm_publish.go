package goreleaser

import (
	"cmp"
	"strings"

	packagefile "github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/repository"
	"github.com/reprosign/reprosign/internal/pure/readable"
)

// indexFormats has the formats of nfpm that publish can list.
var indexFormats = map[string]policy.IndexFormat{"deb": policy.IndexApt, "archlinux": policy.IndexPacman}

// expectPackage notes what the script will make for a sample version, so that [translator.previewPublication]
// can ask about it. file is empty if nfpm chooses the name.
func (s scope) expectPackage(format, arch, file string) {
	index, isListable := indexFormats[format]
	// The preview compares each package with all others.
	if !isListable || !s.t.spend(maxText+len(s.t.expected)) {
		return
	}
	name := s.t.sample(s.fields["PackageName"], 0)
	version := s.sampleVersion()
	d := packagefile.Description{
		Kind: packageEndings[format], Name: name, Version: version, Source: name, SourceVersion: version,
		Architecture: repository.ClientsArchitecture(index, arch),
	}
	s.t.expected = append(s.t.expected, repository.PackageFile{Description: d, Path: s.t.sample(file, 0), Ending: "." + d.Kind})
}

// sampleVersion returns a version that a package could have, with its revision.
func (s scope) sampleVersion() string {
	return s.t.sample(s.fields["Version"], 0) + "-" + cmp.Or(s.fields["Release"], "1")
}

// previewPublication says which packages publish would leave out or refuse.
func (t *translator) previewPublication(s scope) {
	withoutSample := strings.NewReplacer(t.sample(s.fields["Version"], 0), "VERSION")
	preview := repository.PreviewPackages(t.expected, true)
	for _, choice := range preview.Choices {
		t.notef("%s", withoutSample.Replace(choice.String()))
	}
	for _, warning := range preview.Warnings {
		t.warnf("%s", withoutSample.Replace(warning))
	}
}

// controlFields are the settings that nfpm copies into a deb's control file, and that clients parse.
var controlFields = []struct{ setting, field string }{
	{"dependencies", "Depends"},
	{"recommends", "Recommends"},
	{"suggests", "Suggests"},
	{"provides", "Provides"},
	{"conflicts", "Conflicts"},
	{"replaces", "Replaces"},
}

// warnOfUnreadableFields warns of settings for which publish would refuse a deb.
func (s scope) warnOfUnreadableFields(n *node) {
	for _, c := range controlFields {
		for _, item := range cmp.Or(n.Get("overrides").Get("deb").Get(c.setting), n.Get(c.setting)).Items() {
			value := s.t.sample(s.textOr(item, ""), 0)
			if value == "" || strings.Contains(value, "$") { // nfpm drops empty items, and expands variables.
				continue
			}
			for _, fault := range readable.InControl(c.field + ": " + value + "\n") {
				s.t.warnf("publish would refuse the debs because of line %d: %s", item.Line, fault.String())
			}
		}
	}
}
