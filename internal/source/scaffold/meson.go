package scaffold

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

var (
	mesonName     = regexp.MustCompile(`\A'([A-Za-z0-9][\w.+-]{0,99})'\z`)
	mesonVersion  = regexp.MustCompile(`\Aversion\s*:\s*'([^']+)'\z`)
	mesonLicense  = regexp.MustCompile(`\blicense\s*:\s*'([^']+)'`)
	mesonInstall  = regexp.MustCompile(`\binstall\s*:|\binstall_\w+\s*\(|_install_script`)
	mesonOptional = regexp.MustCompile(`\Arequired\s*:\s*false`)
	mesonFormats  = regexp.MustCompile(`--formats[= ]((?:(?:xztar|gztar|zip),?)+)`)
)

// mesonTools maps patterns in Meson files to the Debian packages that they require.
var mesonTools = []tool{
	{`'cpp'`, "g++"},
	{`'vala'`, "valac"},
	{`import\('i18n'\)|\bxgettext\b`, "gettext"},
	{`\bpo4a\b`, "po4a"},
	{`generate_gir`, "gobject-introspection libgirepository1.0-dev"},
	{`\.gtkdoc\(`, "gtk-doc-tools"},
	{`\.yelp\(`, "itstool"},
}

// mesonProject returns the name and version in meson.build's project(). Each is empty
// unless it is a string literal.
func mesonProject(t *tree) (name, version string) {
	found := calls(t.code("meson.build"), "project")
	if len(found) == 0 {
		return "", ""
	}
	for _, arg := range found[0].args {
		version = cmp.Or(version, group(mesonVersion, arg))
	}
	return group(mesonName, found[0].arg(0)), version
}

// describeIgnoredMeson returns a sentence about what the release of a Meson project lacks
// without a build file, or "" if t is no such project or runs Meson as part of a Python
// build.
func describeIgnoredMeson(t *tree) string {
	if !t.has("meson.build") || buildsWheelWith(t, "meson") {
		return ""
	}
	return "meson.build is ignored: no .tar.xz is built with meson dist, and no dist script is run"
}

// draftMeson is the template for Meson projects. It drafts a build file that releases the
// source, with meson dist if the project has dist scripts. If the project needs debs or
// rpms, the build also compiles it. It returns nil for a tree without meson.build.
func draftMeson(t *tree) (*draft, error) {
	if !t.has("meson.build") {
		return nil, nil
	}
	d := &draft{kind: "Meson"}
	d.name, _ = mesonProject(t)
	d.checksums = "*.sha256sum" // as meson dist writes them
	scripts := t.releaseScripts()
	if strings.Contains(scripts, "--include-subprojects") {
		d.omitf("subprojects that Meson downloads are not in the tarball; make them submodules if the tarball must contain them")
	}
	text := t.code(t.find("meson.build")...)
	hasDistScripts := strings.Contains(text, "add_dist_script")
	if hasDistScripts || t.needsPackages() {
		d.prepareMeson(text)
	}
	if t.needsPackages() {
		d.installWithMeson(t, text)
	}
	if !hasDistScripts {
		// meson dist would require all libraries, in versions that Debian may not have.
		d.addCommands("# Without dist scripts, meson dist packs the files of the source tarball.")
		d.archiveSource(t)
		return d, nil
	}
	formats := cmp.Or(group(mesonFormats, scripts), "xztar")
	d.addCommands("meson setup _build --wrap-mode=nodownload", "meson dist -C _build --no-tests --formats "+formats)
	endings := strings.NewReplacer("xztar", "tar.xz", "gztar", "tar.gz")
	for _, format := range wordsOf(formats) {
		d.releaseArchive("_build/meson-dist/*-$REPROSIGN_VERSION." + endings.Replace(format))
	}
	d.warnOfOtherFormats(t)
	return d, nil
}

// prepareMeson adds the packages and steps that meson setup needs. text has the project's Meson files.
func (d *draft) prepareMeson(text string) {
	d.install("meson", "gcc", "libc6-dev", "pkgconf", "xz-utils")
	d.installTools(slices.Concat(mesonTools, docBookTools), text)
	places := map[string][]string{"dependency": asModule, "find_library": asLibrary, "find_program": asProgram}
	for _, c := range calls(text, "dependency|find_library|find_program") {
		// Skip optional dependencies, and threads, which Meson provides itself.
		if name := group(mesonName, c.arg(0)); name != "threads" && !slices.ContainsFunc(c.args, mesonOptional.MatchString) {
			d.need(places[c.name], name)
		}
	}
	d.fixClock(text)
}

// installWithMeson adds the steps that compile the project outside the checkout, and install it into
// installRoot. text has the project's Meson files.
func (d *draft) installWithMeson(t *tree, text string) {
	d.installTools(cursesTools, text)
	d.needLinkedLibraries(text)
	// Debian's directory for libraries has the architecture in its name, and is wrong on rpm systems.
	d.addCommands(`meson setup "$HOME/build" --buildtype=release --strip --prefix=/usr --libdir=lib --wrap-mode=nodownload`,
		`meson install -C "$HOME/build" --destdir `+installRoot)
	// Meson states no description of the project.
	d.packInstallRoot(t, "", group(mesonLicense, t.code("meson.build")))
	if !mesonInstall.MatchString(text) {
		d.warnOfNoInstallRule("install: true to executable() in meson.build")
	}
}
