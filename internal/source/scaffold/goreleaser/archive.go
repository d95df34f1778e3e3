package goreleaser

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
)

const (
	// platformSuffix ends goreleaser's default names.
	platformSuffix = `_{{.Version}}_{{.Os}}_{{.Arch}}` + variantSuffix
	variantSuffix  = `{{with .Arm}}v{{.}}{{end}}{{with .Mips}}_{{.}}{{end}}{{if ne .Amd64 "v1"}}{{.Amd64}}{{end}}`
)

// archiveSettings lists the settings of a goreleaser archive that cause no warning.
const archiveSettings = `id ids builds name_template format formats format_overrides files wrap_in_directory replacements
	strip_binary_directory strip_parent_binary_folder builds_info allow_different_binary_count rlcp meta`

// archiveFormats are the formats that packCommand infers from the file name.
var archiveFormats = []string{"tar", "tar.gz", "tgz", "tar.xz", "txz", "tar.zst", "tzst", "zip"}

// packCommand creates an archive. It leaves the order, times and owners of members to the
// build file's "normalize" setting, which makes them reproducible. It must drop the host's
// extended attributes itself, because normalizing keeps them.
const packCommand = "bsdtar --no-xattrs -caf"

// planArchives translates goreleaser's "archives" section into shell commands, and adds
// them to p, the plan for one target platform. Without that section, goreleaser makes one
// archive with default settings.
func (t *translator) planArchives(p *plan) {
	for _, a := range cmp.Or(t.config.Get("archives", "archive"), &node{}).Items() {
		programs := p.programsFor(a)
		if a.Text("meta") == "true" {
			t.omitf("left out: the archive without programs in line %d", a.Line)
			continue
		}
		if len(programs) == 0 {
			continue
		}
		t.warnUnknownSettings(a, "archives", archiveSettings)
		for _, format := range formatsOf(a, p.os) {
			switch {
			// spend(0) charges one step without text, and returns false if the translation
			// has exceeded its work limit. The format is then skipped.
			case !t.spend(0), format == "none":
			case format == "binary", format == "gz":
				t.planSingleFiles(p, a, programs, format)
			case slices.Contains(archiveFormats, format):
				t.planArchive(p, a, programs, format)
			default:
				t.omitf("left out: archives of the format %.40q", format)
			}
		}
	}
}

func formatsOf(archive *node, os string) []string {
	for _, o := range archive.Get("format_overrides").Items() {
		if formats := o.Get("formats", "format"); formats != nil && o.Text("goos") == os {
			return formats.Texts()
		}
	}
	return archive.Get("formats", "format").Texts("tar.gz")
}

func (s scope) archiveName(a *node) string {
	if slices.Contains(a.Get("formats", "format").Texts(), "binary") {
		return s.textOr(a.Get("name_template"), "{{.Binary}}"+platformSuffix)
	}
	return s.textOr(a.Get("name_template"), "{{.ProjectName}}"+platformSuffix)
}

// planSingleFiles releases each of programs as a file of its own. format is "binary" or
// "gz".
func (t *translator) planSingleFiles(p *plan, a *node, programs []program, format string) {
	for _, built := range programs {
		name := p.scopeFor(a, built).archiveName(a)
		var b block
		switch {
		case format == "gz" && t.reserveName(name+".gz"):
			b.add("gzip -nc", built.path)
			b.extend(">", t.out(name+".gz"))
		case format != "gz" && t.reserveName(name+p.extension()):
			b.add("cp", built.path, t.out(name+p.extension()))
		default:
			continue
		}
		p.add(archiving, b)
	}
}

// planArchive packs programs and the files of a, an entry of the "archives" section, into
// one archive.
//
// The first argument of [block.add] and [block.extend] is raw shell code. The others get
// quoted.
func (t *translator) planArchive(p *plan, a *node, programs []program, format string) {
	s := p.scopeFor(a, programs[0])
	name := s.archiveName(a)
	if !t.reserveName(name + "." + format) {
		return
	}
	appendNew(&t.Packages, "libarchive-tools")
	appendNew(&t.Normalize, Out+"/*."+format)
	// wrap is the directory at the top of the archive, or empty for none.
	wrap := s.textOr(a.Get("wrap_in_directory"), "")
	switch wrap {
	case "true":
		wrap = name
	case "false":
		wrap = ""
	}
	// staged returns a member's path in the staging directory. Cleaning it as an absolute
	// path keeps a ".." in member from leaving that directory.
	staged := func(member string) string { return t.scratch(path.Join(".archive", wrap, path.Clean("/"+member))) }
	// inPlace are shell patterns for the files that keep their paths. moves are the
	// commands that copy the other files into the staging directory.
	inPlace, moves := t.archiveFiles(s, a.Get("files"), staged)
	needsStaging := wrap != "" || moves != nil
	// The commands in viaStaging are used only if the files cannot be packed directly.
	var viaStaging block
	var members []string
	for _, built := range programs {
		member := built.name + p.extension()
		if s.isTrue(a.Get("strip_binary_directory", "strip_parent_binary_folder")) {
			member = path.Base(member)
		}
		viaStaging.add("install -D", built.path, staged(member))
		members = append(members, member)
		needsStaging = needsStaging || built.path != t.scratch(member)
	}
	file := t.out(name + "." + format)
	// If all files keep their paths, and no name looks like an option of bsdtar, pack them
	// from where they are. Otherwise, copy them into a staging directory first.
	if !needsStaging && !slices.ContainsFunc(slices.Concat(inPlace, members), likeOption.MatchString) {
		var direct block
		direct.add(packCommand, file)
		direct.extend(strings.Join(append(inPlace, `-C "$work"`), " "), members...)
		p.add(archiving, direct)
		return
	}
	viaStaging = append(viaStaging, moves...)
	if inPlace != nil {
		viaStaging.add("cp -R --parents -- "+strings.Join(inPlace, " "), staged(""))
	}
	viaStaging.add(`ls -A "$work/.archive" | `+packCommand, file)
	viaStaging.extend(`-C "$work/.archive" -T -`)
	viaStaging.add(`rm -r "$work/.archive"`)
	p.add(archiving, viaStaging)
}

// likeOption matches arguments that bsdtar would not treat as file names.
var likeOption = regexp.MustCompile(`\A"?[-@]`)
