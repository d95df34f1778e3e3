package goreleaser

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// packageEndings maps the supported package formats of nfpm, the tool with which goreleaser
// makes Linux packages, to their file extensions.
var packageEndings = map[string]string{"deb": "deb", "rpm": "rpm", "apk": "apk", "ipk": "ipk", "archlinux": "pkg.tar.zst"}

func (s scope) packageName(n *node) string {
	return s.textOr(n.Get("package_name"), "{{.ProjectName}}")
}

// belongsTo reports whether a package with this name may be released as part of the named
// source. The source hello may have the packages hello and hello-doc, for example.
func belongsTo(name, source string) bool {
	return pkgname.Package{Name: name, Source: name}.IsOfSource(source)
}

// nameAfterPackages renames the source after the alphabetically first package if the
// configuration has packages and none of them satisfies [belongsTo].
func (t *translator) nameAfterPackages(s scope) {
	var names []string
	for _, n := range t.config.Get("nfpms").Items() {
		names = append(names, s.packageName(n))
	}
	if names != nil && !slices.ContainsFunc(names, func(name string) bool { return belongsTo(name, t.Name) }) {
		t.Name = slices.Min(names)
	}
}

// planPackages adds to p, the commands for one target platform, the commands that make the
// packages of the configuration's section nfpms.
func (t *translator) planPackages(p *plan) {
	for _, n := range t.config.Get("nfpms").Items() {
		programs := p.programsFor(n)
		// Skip an entry that has no programs or formats, or whose goamd64 list excludes
		// this amd64 variant.
		if len(programs) == 0 || n.Get("formats") == nil || p.arch == "amd64" && !slices.Contains(n.Get("goamd64").Texts(p.variant), p.variant) {
			continue
		}
		name := p.scope.packageName(n)
		// This call precedes the switch, so that formats for Android and Windows get a
		// warning too.
		formats := t.packageFormats(n)
		switch {
		case p.os == "aix":
			t.omitf("left out: packages for aix")
		case p.os != "linux":
		case n.Text("meta") == "true":
			t.omitf("left out: the package %.100q, which has no programs", name)
		case !belongsTo(name, t.Name):
			t.omitf("left out: the package %.100q; the packages of this source must be named %q or %q", name, t.Name, t.Name+"-…")
		default:
			s := p.scopeFor(n, programs[0]).with(fields{"PackageName": name, "Release": n.Text("release"), "Epoch": n.Text("epoch")})
			t.planPackage(p, s, n, programs, formats)
		}
	}
}

// packageFormats returns the formats that the script can make, and warns of the others.
func (t *translator) packageFormats(n *node) []string {
	var known []string
	for _, format := range n.Get("formats").Texts() {
		if packageEndings[format] == "" {
			t.omitf("left out: packages of the format %.40q", format)
			continue
		}
		appendNew(&known, format)
	}
	return known
}

// planPackage adds the commands that write nfpm's configuration for the entry n and run
// nfpm for each of formats.
func (t *translator) planPackage(p *plan, s scope, n *node, programs []program, formats []string) {
	appendNew(&t.Locks, NfpmLock)
	arch := p.arch + p.fields()["Arm"]
	if arch == "loong64" {
		t.warnf("nfpm 2.41.3 writes the architecture loong64 into rpm and apk packages, which expect loongarch64; lock a later nfpm for these")
	}
	var b block
	b.add(`printf '%s\n' >"$work/nfpm.yaml"`, s.describePackage(n, arch, programs, formats)...)
	p.add(packaging, b)
	for _, format := range formats {
		// Add the block even if it is empty. The targets' blocks are later merged by
		// position, so a skipped format must not shift the others.
		p.add(packaging, s.packageCommand(n, p.target, format, arch))
	}
}

// packageCommand returns the command that makes one package for an entry of nfpms, or
// nothing if the target gets no such package. It records the package in the translator's
// packaged and expected.
func (s scope) packageCommand(entry *node, platform target, format, arch string) block {
	if format == "archlinux" && !slices.Contains([]string{"amd64", "arm64", "386", "arm7"}, arch) {
		return nil
	}
	file := s.packageFile(entry, format, arch)
	// key is equal for targets whose packages would get the same conventional name.
	key := path.Join(s.fields["PackageName"], format, arch)
	if format == "deb" {
		key = path.Join(s.fields["PackageName"], format, repodir.ClientsArchitecture(policy.IndexApt, arch))
	}
	s.warnOfUnreadableFields(entry, format)
	// An empty file means that nfpm chooses the conventional name, so only the first target
	// with this key can have it.
	first, isTaken := s.t.packaged[key]
	if isTaken && file == "" {
		s.t.omitf("left out: the %s package for %v, whose file name would not tell it from the package for %v", format, platform, first)
		return nil
	}
	s.t.packaged[key] = cmp.Or(first, platform)
	s.expectPackage(format, arch, file)

	command := `"$out/.nfpm" package -f "$work/nfpm.yaml" -p ` + format + " -t"
	if format == "archlinux" {
		// nfpm would drop the pre-release of 1.2.0-rc1 from the package.
		command = `REPROSIGN_VERSION=$(echo "$REPROSIGN_VERSION" | sed 's/-//; s/-/_/g') ` + command
	}
	var b block
	b.add(command, s.t.out(file))
	return b
}

// packageFile returns the file name of a package, or "" to let nfpm choose its conventional
// name.
func (s scope) packageFile(n *node, format, arch string) string {
	// No file name contains a slash, so it can mark where the template uses nfpm's
	// conventional name.
	const conventional = "/"
	extension := packageEndings[format]
	setting := cmp.Or(n.Get("overrides").Get(format).Get("file_name_template"), n.Get("file_name_template"))
	name := s.with(fields{"Format": format, "ConventionalFileName": conventional, "ConventionalExtension": "." + extension}).
		textOr(setting, "{{.PackageName}}"+platformSuffix)
	file := strings.TrimSuffix(name, "."+extension) + "." + extension
	sample := pkgname.Package{Kind: extension, Name: s.fields["PackageName"], Version: s.sampleVersion(), Architecture: arch}
	switch fits, _ := sample.FitsName(s.t.sample(file, 0)); {
	case name == conventional:
	// A deb, rpm or Arch package is signed only if its file name matches its name, version
	// and platform. If the configured name does not fit, nfpm chooses the name. An apk or
	// ipk may keep a name that does not fit, unless that name embeds the conventional name,
	// which is unknown here.
	case !fits && (format != "apk" && format != "ipk" || strings.Contains(name, conventional)):
		s.t.warnf("%s packages get nfpm's usual file names: a name may hold only the package's name, version and platform", format)
	case s.t.reserveName(file):
		return file
	}
	return ""
}
