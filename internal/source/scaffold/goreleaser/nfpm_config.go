package goreleaser

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// These settings have the same names in goreleaser's section nfpms and in the configuration
// of nfpm, the packaging tool that the generated script runs. commonSettings apply to all
// package formats, and formatSettings can also be overridden for each format.
const (
	commonSettings = "vendor homepage maintainer description license section priority epoch release version_metadata changelog"
	formatSettings = "provides recommends suggests conflicts replaces scripts umask deb rpm apk archlinux ipk"
)

// describePackage translates n, an entry of nfpms, into the lines of nfpm's configuration.
// nfpm itself expands $REPROSIGN_VERSION in them.
func (s scope) describePackage(n *node, arch string, programs []program, formats []string) []string {
	s.t.warnUnknownSettings(n, "nfpms", commonSettings+" "+formatSettings+
		" id ids builds package_name file_name_template formats bindir contents dependencies overrides replacements mtime goamd64 meta")
	lines := []string{"name: " + yamlText(s.fields["PackageName"]), "arch: " + arch, "version: $REPROSIGN_VERSION"}
	for key := range strings.FieldsSeq(commonSettings) {
		if value := cmp.Or(n.Get(key), s.t.config.Get("metadata").Get(key)); value != nil {
			lines = append(lines, key+": "+s.flowYAML(value))
		}
	}
	var installed []string
	for _, built := range programs {
		to := path.Join(s.textOr(n.Get("bindir"), "/usr/bin"), built.name)
		installed = append(installed, "- {dst: "+yamlText(to)+", src: "+yamlText(built.path)+"}")
	}
	lines = append(lines, s.formatLines(n, "", installed, formats)...)
	var overrides []string
	for _, format := range n.Get("overrides").Keys() {
		o := n.Get("overrides").Get(format)
		s.t.warnUnknownSettings(o, "nfpms.overrides", formatSettings+" file_name_template contents dependencies")
		if own := s.formatLines(o, "    ", installed, []string{format}); own != nil && packageEndings[format] != "" {
			overrides = append(append(overrides, "  "+format+":"), own...)
		}
	}
	if overrides != nil {
		lines = append(append(lines, "overrides:"), overrides...)
	}
	return lines
}

// formatLines returns the YAML lines for the settings of n that a format can override.
// indent is empty at the top level, and not empty in an override. programEntries are the
// entries of the setting "contents" that install the built programs. An override's contents
// replace the top-level contents, so they repeat these entries.
func (s scope) formatLines(n *node, indent string, programEntries, formats []string) []string {
	var lines []string
	for key := range strings.FieldsSeq(formatSettings + " dependencies") {
		if value := n.Get(key); value != nil {
			lines = append(lines, indent+strings.Replace(key, "dependencies", "depends", 1)+": "+s.flowYAML(value))
		}
	}
	if indent != "" && n.Get("contents") == nil {
		return lines
	}
	lines = append(lines, indent+"contents:")
	for _, line := range programEntries {
		lines = append(lines, indent+line)
	}
	for _, entry := range n.Get("contents").Items() {
		for _, line := range s.contentLines(entry, formats) {
			lines = append(lines, indent+"- "+line)
		}
	}
	return lines
}

// contentLines translates an entry of the setting "contents". nfpm has no templates, so an
// entry that depends on the format becomes one line for each format. The key "packager"
// tells nfpm to which format a line applies.
func (s scope) contentLines(entry *node, formats []string) []string {
	info := entry.Get("file_info")
	if !strings.Contains(entry.Text("src")+entry.Text("dst")+info.Text("owner")+info.Text("group"), ".Format") {
		if !s.canPack(entry) {
			return nil
		}
		return []string{s.flowYAML(entry)}
	}
	if only := entry.Text("packager"); only != "" {
		formats = []string{only}
	}
	var lines []string
	for _, format := range formats {
		own := &node{Line: entry.Line, Members: maps.Clone(entry.Members)}
		own.Members["packager"] = &node{Scalar: format}
		if inFormat := s.with(fields{"Format": format}); inFormat.canPack(own) {
			lines = append(lines, inFormat.flowYAML(own))
		}
	}
	return lines
}

// canPack reports whether an entry of contents has a destination, and a source file that
// can exist during the build. If not, it warns that the entry is left out.
func (s scope) canPack(entry *node) bool {
	from, _ := s.text(entry.Get("src"))
	to, _ := s.text(entry.Get("dst"))
	// An entry may lack "src", but if it has one, that must evaluate to some text.
	if to == "" || from == "" && entry.Text("src") != "" {
		s.t.omitf("left out: the file %.100q of packages, whose src or dst has no value in line %d; add it in the command", entry.Text("dst"), entry.Line)
		return false
	}
	return entry.Text("type") == "symlink" || s.t.mayExist(from)
}

// flowYAML returns n as one line of flow-style YAML, with its templates evaluated. It drops
// mtime and unsupported settings such as signature, and its result is incomplete once the
// translation exceeds [MaxWork].
func (s scope) flowYAML(n *node) string {
	var parts []string
	switch {
	case !s.t.spend(0):
		return ""
	case n.List != nil:
		for _, item := range n.List {
			parts = append(parts, s.flowYAML(item))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case n.Members == nil:
		text := s.textOr(n, "")
		if strings.Contains(text, "$") {
			s.t.warnf("nfpm may take the $ in line %d for a variable, which goreleaser does not; check that text in the package", n.Line)
		}
		return yamlText(text)
	}
	for _, key := range n.Keys() {
		if slices.Contains([]string{"signature", "lintian_overrides", "buildhost"}, key) {
			s.t.omitf("left out: the setting %q of nfpms", key)
		} else if key != "mtime" && s.t.spend(len(key)) { // all files get the commit's time
			parts = append(parts, yamlText(key)+": "+s.flowYAML(n.Get(key)))
		}
	}
	return "{" + strings.Join(parts, ", ") + "}"
}

var (
	plainYAML  = regexp.MustCompile(`\A[\w./][\w./-]*\z`)
	escapeYAML = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)
)

// yamlText returns text as a YAML scalar on one line, quoted if necessary.
func yamlText(text string) string {
	switch {
	case plainYAML.MatchString(text):
		return text
	case strings.Contains(text, "\n"):
		return `"` + escapeYAML.Replace(text) + `"`
	}
	return "'" + strings.ReplaceAll(text, "'", "''") + "'"
}
