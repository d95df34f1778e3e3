package goreleaser

import (
	"cmp"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// platformSuffix ends goreleaser's default names.
const platformSuffix = `_{{.Version}}_{{.Os}}_{{.Arch}}{{with .Arm}}v{{.}}{{end}}{{with .Mips}}_{{.}}{{end}}{{if ne .Amd64 "v1"}}{{.Amd64}}{{end}}`

const archiveSettings = `id ids builds name_template format formats format_overrides files wrap_in_directory replacements
	strip_binary_directory strip_parent_binary_folder builds_info allow_different_binary_count rlcp meta`

// archivers are the Debian packages for the formats. Every build has tar and gzip.
var archivers = map[string]string{
	"tar": "", "tar.gz": "", "tgz": "", "zip": "zip", "tar.xz": "xz-utils", "txz": "xz-utils", "tar.zst": "zstd", "tzst": "zstd",
}

const (
	// addFunction passes over a pattern that matches nothing, as goreleaser does.
	addFunction  = `add() { for f; do case $f in *[*?[]*) [ -e "$f" ] || continue ;; esac; cp -R --parents -- "$f" "$dir"; done; }`
	packFunction = `pack() (
  cd "$work/archive"
  find . -exec touch -hd "@$SOURCE_DATE_EPOCH" {} +
  find . ! -type d -printf '%P\n' | sort | case $1 in
    *.zip) zip -qXy -@ "$out/$1" ;;
    *) tar -caf "$out/$1" --owner=0 --group=0 --numeric-owner --verbatim-files-from -T - ;;
  esac
  rm -r "$PWD"
)`
)

func (t *translator) planArchives(p *plan) {
	for _, a := range cmp.Or(t.config.get("archives", "archive"), &node{}).items() {
		programs := p.programsFor(a)
		if a.text("meta") == "true" {
			t.notef("left out: the archive without programs in line %d", a.line)
			continue
		}
		if len(programs) == 0 {
			continue
		}
		t.noteOthers(a, "archives", archiveSettings)
		for _, format := range formatsOf(a, p.os) {
			switch _, known := archivers[format]; {
			case !t.spend(0), format == "none":
			case format == "binary", format == "gz":
				t.planSingleFiles(p, a, programs, format)
			case known:
				t.planArchive(p, a, programs, format)
			default:
				t.notef("left out: archives of the format %.40q", format)
			}
		}
	}
}

func formatsOf(archive *node, os string) []string {
	for _, o := range archive.get("format_overrides").items() {
		if formats := o.get("formats", "format"); formats != nil && o.text("goos") == os {
			return formats.texts()
		}
	}
	return archive.get("formats", "format").texts("tar.gz")
}

func (s scope) archiveName(a *node) string {
	if slices.Contains(a.get("formats", "format").texts(), "binary") {
		return s.textOr(a.get("name_template"), "{{.Binary}}"+platformSuffix)
	}
	return s.textOr(a.get("name_template"), "{{.ProjectName}}"+platformSuffix)
}

func (t *translator) planSingleFiles(p *plan, a *node, programs []program, format string) {
	for _, built := range programs {
		name := p.scopeFor(a, built).archiveName(a)
		var b block
		switch {
		case format == "gz" && t.claim(name+".gz"):
			b.addCode("gzip -nc %s >%s", built.path, t.out(name+".gz"))
		case format != "gz" && t.claim(name+p.ending()):
			b.add("cp", built.path, t.out(name+built.ending))
		default:
			continue
		}
		p.add(archiving, b)
	}
}

func (t *translator) planArchive(p *plan, a *node, programs []program, format string) {
	s := p.scopeFor(a, programs[0])
	name := s.archiveName(a)
	if !t.claim(name + "." + format) {
		return
	}
	if archivers[format] != "" {
		appendNew(&t.Packages, archivers[format])
	}
	if archivers[format] == "xz-utils" {
		appendNew(&t.helpers, "export XZ_OPT=-T1") // with threads, the bytes can depend on the machine's memory
	}
	wrap := s.textOr(a.get("wrap_in_directory"), "")
	switch wrap {
	case "true":
		wrap = name
	case "false":
		wrap = ""
	}
	var b block
	b.addCode("dir=%s", t.scratch(path.Join("archive", wrap)))
	for _, built := range programs {
		if s.isTrue(a.get("strip_binary_directory", "strip_parent_binary_folder")) {
			built.name = path.Base(built.name)
		}
		b.add("install -D", built.path, t.inArchive(built.name+built.ending))
	}
	t.addFiles(&b, s, a.get("files"))
	appendNew(&t.helpers, packFunction)
	b.addCode("pack %s.%s", name, format)
	p.add(archiving, b)
}

func (t *translator) inArchive(name string) string {
	return path.Join(t.placeholder("dir", ""), path.Clean("/"+name))
}

func (t *translator) addFiles(b *block, s scope, files *node) {
	var inPlace []string
	if files == nil {
		inPlace = []string{"LICENSE*", "license*", "README*", "readme*", "CHANGELOG*", "changelog*"}
	}
	for _, f := range files.items() {
		from, _ := s.text(cmp.Or(f.get("src"), f))
		pattern := t.shellPattern(from)
		to := t.inArchive(f.text("dst"))
		switch {
		case pattern == "":
		case f.text("strip_parent") == "true":
			b.add("mkdir -p", to)
			b.addCode("find ./"+literal(pattern)+" ! -type d -exec cp -Pt %s {} +", to)
		case f.text("dst") == "":
			inPlace = append(inPlace, pattern)
		case isPattern(from):
			b.add("mkdir -p", to)
			b.add("cp -R -- "+pattern, to)
		default:
			b.add("mkdir -p", t.inArchive(path.Dir(path.Clean(f.text("dst")))))
			b.add("cp -RT --", from, to)
		}
	}
	if inPlace != nil {
		appendNew(&t.helpers, addFunction)
		b.add("add " + strings.Join(inPlace, " "))
	}
}

func isPattern(name string) bool { return strings.ContainsAny(name, "*?[{") }

var patternText = regexp.MustCompile(`[^*?\[\]]+`)

// shellPattern returns the shell's word for files of an archive, or "" if they are left out.
func (t *translator) shellPattern(from string) string {
	// A directory that matches is copied with all below it.
	pattern := path.Clean(from)
	if dir, ok := strings.CutSuffix(pattern, "**/*"); ok {
		pattern = dir + "*/*"
	} else if dir, ok := strings.CutSuffix(pattern, "**"); ok {
		pattern = dir + "*"
	}
	switch {
	case from == "":
	case strings.Contains(pattern, "**"), strings.Contains(pattern, "{"), !fs.ValidPath(pattern):
		t.notef("left out: the files %.100q of archives; copy them to $dir in the command", t.show(from))
	case t.mayExist(pattern):
		return patternText.ReplaceAllStringFunc(pattern, t.quote)
	}
	return ""
}

// mayExist reports whether the build can have a file, or the directory of a pattern. If not, a step
// before goreleaser makes it.
func (t *translator) mayExist(name string) bool {
	fixed := path.Clean(name)
	for isPattern(fixed) || strings.ContainsFunc(fixed, isPlaceholder) {
		fixed = path.Dir(fixed)
	}
	switch {
	case t.exists(fixed):
		return true
	case t.hasHooks:
		t.notef("%.100q is not in the tree; if no hook makes it, make it in the command", t.show(name))
		return true
	}
	t.notef("left out: %.100q, which is not in the tree; make and add it in the command", t.show(name))
	return false
}
