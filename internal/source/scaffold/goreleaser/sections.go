package goreleaser

import (
	"cmp"
	"slices"
	"strings"
)

// handled are the top-level sections of a goreleaser configuration that are translated into
// the build script, or that have no effect on the files of a release.
const handled = `version pro project_name env before build builds archive archives nfpms checksum source metadata release gomod
	snapshot nightly changelog dist announce milestones git report_sizes retry env_files force_token github_urls gitlab_urls gitea_urls`

// omissions describes the products of sections that are not translated.
var omissions = []struct{ what, sections string }{
	{"container images", "dockers dockers_v2 docker_manifests docker_digest docker_signs kos"},
	{"signatures by other tools", "signs binary_signs"},
	{"Apple's signatures in the programs for macOS", "notarize"},
	{"universal programs for macOS; each architecture gets its own", "universal_binaries"},
	{"compression of the programs", "upx"},
	{"SBOMs", "sboms"},
}

// uploads are the sections that only upload or announce the files of a release.
const uploads = `brews homebrew_casks scoop scoops nix winget aurs aur_sources krews chocolateys
	artifactories uploads blobs publishers furies`

// sectionsAmong returns the sections in names, a space-separated list, that the
// configuration has, joined by commas.
func (t *translator) sectionsAmong(names string) string {
	found := slices.DeleteFunc(strings.Fields(names), func(key string) bool { return t.config.Get(key) == nil })
	return strings.Join(found, ", ")
}

// noteSections adds notes and warnings about the sections that the script does not
// translate.
func (t *translator) noteSections() {
	if found := t.sectionsAmong(uploads); found != "" {
		t.notef("uploads, and entries for package managers, are not translated (%s)", found)
	}
	known := []string{handled, uploads}
	for _, o := range omissions {
		known = append(known, o.sections)
		if found := t.sectionsAmong(o.sections); found != "" {
			t.omitf("left out: %s (%s)", o.what, found)
		}
	}
	t.warnUnknownSettings(t.config, "goreleaser", strings.Join(known, " "))
	if t.config.Get("release").Get("extra_files") != nil {
		t.omitf("left out: release.extra_files; if the tree contains these files, add them to outputs")
	}
	if t.config.Get("release").Get("ids") != nil {
		t.notef("release.ids is not applied, so there may be more files than you publish")
	}
	if t.config.Get("gomod").Text("proxy") == "true" {
		t.omitf("left out: gomod.proxy; the programs are built from the checkout")
	}
}

// setChecksums translates the section checksum into the build file's setting checksums,
// which names the list of the files' SHA-256 digests.
func (t *translator) setChecksums(s scope) {
	c := t.config.Get("checksum")
	if s.isTrue(c.Get("disable")) {
		return
	}
	if cmp.Or(c.Text("algorithm"), "sha256") != "sha256" {
		t.omitf("left out: the checksums; the setting checksums has only SHA-256")
		return
	}
	t.warnUnknownSettings(c, "checksum", "disable algorithm split name_template")
	if c.Text("split") == "true" {
		t.notef("each file gets a list NAME.sha256, in the format of sha256sum")
		t.Checksums = "*.sha256"
		return
	}
	name := s.with(fields{"Algorithm": "sha256"}).textOr(c.Get("name_template"), "{{.ProjectName}}_{{.Version}}_checksums.txt")
	// The build file's setting has a variable for the version, but none for the tag. The
	// tag of a Go module is v followed by the version.
	name = strings.ReplaceAll(name, s.fields["Tag"], "v"+s.fields["Version"])
	// A remaining placeholder stands for another build-time value, such as the commit.
	if strings.ContainsFunc(strings.ReplaceAll(name, s.fields["Version"], ""), isPlaceholder) {
		t.warnf("the checksums are named checksums.txt, because their name can depend only on the version")
		name = "checksums.txt"
	}
	t.Checksums = t.toShellVariables(name)
}

// addSourceArchive appends the command that archives the source tree to b, if the section
// source enables it.
func (t *translator) addSourceArchive(b *block, s scope) {
	c := t.config.Get("source")
	if c.Text("enabled") != "true" {
		return
	}
	t.warnUnknownSettings(c, "source", "enabled name_template format prefix_template rlcp")
	name := s.textOr(c.Get("name_template"), "{{.ProjectName}}-{{.Version}}") + "." + cmp.Or(c.Text("format"), "tar.gz")
	args := []string{"-o", t.out(name), "HEAD"}
	if prefix := s.textOr(c.Get("prefix_template"), ""); prefix != "" {
		args = append([]string{"--prefix", prefix}, args...)
	}
	if t.reserveName(name) {
		b.add("git archive", args...)
	}
}
