package scaffold

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
)

func autoconfFile(t *tree) string { return t.first("configure.ac", "configure.in") }

// describeIgnoredAutotools returns a note that the source tarball is built without the
// tree's Autoconf file, or "" if the tree has no such file.
func describeIgnoredAutotools(t *tree) string {
	switch file := autoconfFile(t); {
	case file == "":
		return ""
	case t.has("configure"):
		return file + " is ignored: the source tarball is not built with make dist"
	default:
		return file + " is ignored: the source tarball is not built with make dist, and contains no configure script"
	}
}

// autotoolsTools are packages that provide m4 macros or generate distributed files. They
// need a table, because macro names cannot be looked up in an archive's Contents, and
// configure often continues silently without a generator.
var autotoolsTools = []tool{
	{`LT_INIT|A[CM]_PROG_LIBTOOL|libtoolize`, "libtool"},
	{`LTDL_|LT_LIB_DLLOAD|LT_SYS_(MODULE|SYMBOL|DL)|LT_FUNC_DLSYM`, "libltdl-dev"},
	{`AC_PROG_CXX|AX_CXX_`, "g++"},
	{`AC_PROG_F(C|77)\b`, "gfortran"},
	{`\bPKG_[A-Z]|pkg-config`, "pkgconf"},
	{`_GNU_GETTEXT|\bxgettext\b|AM_ICONV|AC_LIB_\w*(LINKFLAGS|RPATH|PREFIX)|autopoint`, "gettext autopoint"},
	{`_PROG_INTLTOOL`, "intltool"},
	{`GTK_DOC_CHECK`, "gtk-doc-tools"},
	{`GOBJECT_INTROSPECTION_`, "gobject-introspection libgirepository1.0-dev"},
	{`AM_PATH_GLIB|GLIB_GSETTINGS|AM_GLIB_`, "libglib2.0-dev"},
	{`AM_PATH_LIBGCRYPT`, "libgcrypt20-dev"},
	{`AM_PATH_XML2`, "libxml2-dev"},
	{`XORG_MACROS_VERSION`, "xutils-dev"},
	{`AM_PATH_PYTHON|\bpython3\b`, "python3"},
	{`AC_PROG_YACC|\bbison\b`, "bison"},
	{`A[CM]_PROG_LEX|\bflex\b`, "flex"},
	{`\bgperf\b`, "gperf"},
	{`\bragel\b`, "ragel"},
	{`\bre2c\b`, "re2c"},
	{`\bgengetopt\b`, "gengetopt"},
	{`_TEXINFOS|\bmakeinfo\b`, "texinfo"},
	{`\bhelp2man\b`, "help2man"},
	{`\bxmlto\b`, "xmlto"},
	{`\bdocbook2x-man\b`, "docbook2x docbook-xml"},
	{`\basciidoc\b`, "asciidoc-base"},
	{`\basciidoctor\b`, "asciidoctor"},
	{`\brst2man\b`, "python3-docutils"},
	{`\bpandoc\b`, "pandoc"},
	{`\bscdoc\b`, "scdoc"},
	{`\bpo4a\b`, "po4a"},
	{`\b[gn]roff\b`, "groff-base"},
	{`\bxz\b`, "xz-utils"},
	{`\bbzip2\b`, "bzip2"},
}

var (
	// definedVersion matches an m4 macro that defines a literal version.
	definedVersion = regexp.MustCompile(`m4_define\(\[?\w*(?i:version)\]?,\s*\[?\d+\.\d`)
	// distTarget matches the target dist in a Makefile.
	distTarget = regexp.MustCompile(`(?m)^dist\s*:`)
	// distributedManual matches a dist-hook that depends on generated documentation.
	distributedManual = regexp.MustCompile(`(?m)^dist-hook\s*:.*(html|doc|doxy)`)
	// archiveMacro captures the name of a macro of the Autoconf Archive.
	archiveMacro = regexp.MustCompile(`(?m)(?:^|[\s\[])(AX_\w+)`)
	// automakeOptions matches the places that set Automake's options, such as dist-xz.
	automakeOptions = regexp.MustCompile(`AM_INIT_AUTOMAKE(\([^)]*)?|AUTOMAKE_OPTIONS(\\\n|.)*`)
)

// draftAutotools is the template for Autoconf projects. It drafts a build file whose
// command generates configure and runs make dist, or packs the source itself if there is no
// such target. It returns nil for a tree without configure.ac or configure.in.
func draftAutotools(t *tree) (*draft, error) {
	file := autoconfFile(t)
	if file == "" {
		return nil, nil
	}
	d := &draft{kind: "autotools"}
	configure := t.code(t.find("configure.ac", "configure.in", "acinclude.m4")...)
	macros := t.find("*.m4")
	script := t.first("bootstrap", "bootstrap.sh", "autogen.sh", "autogen", "buildconf", "buildconf.sh")
	d.install("autoconf", "automake")
	buildCode := configure + t.code(append(t.find("*.am"), script, "bootstrap.conf", "Makefile.in")...)
	d.installTools(slices.Concat(autotoolsTools, docBookTools), buildCode)
	// Many projects check for Doxygen, which is large, and few distribute what it writes.
	if strings.Contains(buildCode, "doxygen") && distributedManual.MatchString(buildCode) {
		d.install("doxygen")
	}
	if lacksArchiveMacro(configure, macros) {
		d.install("autoconf-archive")
	}
	hasDist := t.first("Makefile.am", "GNUmakefile.am") != "" || distTarget.MatchString(t.text("Makefile.in"))
	// Both make dist and building debs or rpms (needsPackages) require running configure.
	if hasDist || t.needsPackages() {
		// Macros that were copied from elsewhere try the libraries of many systems.
		own := slices.DeleteFunc(macros, copiedMacros.MatchString)
		d.needAutoconfChecks(configure + t.code(own...))
		d.install("gcc", "libc6-dev", "make")
		d.fixClock(buildCode)
		if hasDist {
			d.fixDistVersion(configure)
		}
		// make dist always gets a fresh configure script. A build that only compiles the
		// program uses the committed script, if there is one.
		if hasDist || !t.has("configure") {
			d.bootstrap(t, script)
		}
		d.addCommands(configureCommand(t, configure))
	}
	if t.needsPackages() {
		d.installWithMake(t, configure)
	}
	if !hasDist {
		d.addConfigureToArchive(t, script)
		return d, nil
	}
	if t.needsPackages() {
		d.addCommands("make clean  # keeps compiled files out of the tarball")
	}
	// Without .DELETE_ON_ERROR, the second make dist would pack what a failed rule has
	// left, such as an empty file.
	d.addCommands("make dist --eval=.DELETE_ON_ERROR: || { make && make dist; }  # some files may require a build")
	d.releaseDist(t, file)
	return d, nil
}

// fixDistVersion adds the step with which make dist uses the tag's version, if the project needs such
// a step. configure is the text of configure.ac.
func (d *draft) fixDistVersion(configure string) {
	if strings.Contains(configure, ".tarball-version") {
		d.addCommands(`echo "$REPROSIGN_VERSION" >.tarball-version`)
	} else if strings.Contains(configure, "git describe") && definedVersion.MatchString(configure) {
		d.addCommands("export GIT_DIR=/nonexistent  # keeps git describe out of the version")
	}
}

// configureCommand returns the line that runs ./configure. configure is the text of configure.ac.
func configureCommand(t *tree, configure string) string {
	line := "./configure"
	if strings.Contains(configure, "GTK_DOC_CHECK") {
		line += " --enable-gtk-doc"
	}
	if t.needsPackages() {
		line += installConfiguration
	}
	return line
}

// releaseDist adds the archives of make dist to the outputs. configurePath is the path of
// configure.ac. The patterns begin with a wildcard, because the name before the version can
// be computed or set in a Makefile.
func (d *draft) releaseDist(t *tree, configurePath string) {
	const stem = "*-$REPROSIGN_VERSION"
	options := strings.Join(automakeOptions.FindAllString(t.code(configurePath, "Makefile.am"), -1), " ")
	// Automake makes a .tar.gz by default. options is empty if no use of Automake was found.
	if options != "" && !strings.Contains(options, "no-dist-gzip") {
		d.releaseArchive(stem + ".tar.gz")
	}
	for _, f := range sourceFormats {
		// If the Automake options lack a format that the project's release scripts publish,
		// make it with its own target.
		if !strings.Contains(options, f.automake) {
			if options == "" || !f.pattern.MatchString(t.procedure.text) {
				continue
			}
			d.addCommands("make " + f.automake)
		}
		d.install(f.debianPackage)
		if f.ending != lzipEnding {
			d.releaseArchive(stem + f.ending)
			continue
		}
		d.command = slices.Insert(d.command, 0, `export TAR_OPTIONS="--sort=name --mtime=@$SOURCE_DATE_EPOCH"  # normalize cannot read .tar.lz`)
		d.outputs = append(d.outputs, stem+f.ending)
	}
	// The formats are unknown, so release whichever compressed tarball make dist writes.
	if d.outputs == nil {
		d.releaseArchive(stem + ".t*z*")
	}
}

// copiedMacros matches the m4 files that projects usually copy from Libtool, gettext or the
// Autoconf Archive.
var copiedMacros = regexp.MustCompile(`(\A|/)(ax_\w+|lt[\w~]+|libtool|aclocal|pkg|gettext|iconv|lib-\w+)\.m4\z`)

// lacksArchiveMacro reports whether the text configure uses an AX_ macro of the Autoconf
// Archive whose m4 file is not among macroFiles.
func lacksArchiveMacro(configure string, macroFiles []string) bool {
	copied := map[string]bool{}
	for _, file := range macroFiles {
		copied[path.Base(file)] = true
	}
	return slices.ContainsFunc(archiveMacro.FindAllStringSubmatch(configure, -1), func(m []string) bool {
		return !copied[strings.ToLower(m[1])+".m4"]
	})
}

// bootstrap adds the commands that generate configure. It uses the project's script if
// there is one, and autoreconf otherwise.
func (d *draft) bootstrap(t *tree, script string) {
	info, err := fs.Stat(t.Tree, script)
	if err != nil {
		// The project has no script. Passing both flags at once would replace committed
		// files, and add -dirty to the version.
		d.addCommands("autoreconf --install", "autoreconf --force  # what the first run updates depends on time stamps")
		return
	}
	line := "./" + script
	if info.Mode()&0o100 == 0 {
		line = "bash " + line
	}
	switch text := t.text(script); {
	// bootstrap.conf belongs to the bootstrap script of gnulib, GNU's portability library.
	case t.has("bootstrap.conf"):
		gnulib := t.first("gnulib/gnulib-tool", ".gnulib/gnulib-tool")
		if gnulib == "" {
			gnulib = "/usr/share/gnulib/gnulib-tool"
			d.install("gnulib")
			d.notef("gnulib is not a submodule, so Debian's version is used")
		}
		d.install("gperf", "patch", "wget") // it checks for a program to download with, even if it downloads nothing
		line += " --no-git --skip-po --gnulib-srcdir=" + path.Dir(gnulib)
		if t.find("POTFILES*") != nil {
			d.omitf("left out: the translations that %s downloads; commit them, or list them as inputs", script)
		}
	case strings.Contains(text, "NOCONFIGURE"):
		line = "NOCONFIGURE=1 " + line
	}
	d.addCommands(line)
}

// addConfigureToArchive releases the files of git archive together with a configure script.
// It is for projects that use Autoconf without Automake, and have no make dist.
func (d *draft) addConfigureToArchive(t *tree, script string) {
	d.notef("the Makefile has no target dist, so the tarball has the files of git archive, and configure")
	if t.has("configure") {
		// Without a payload, the build installs no files for a deb or rpm.
		if d.payload == nil {
			d.packages = nil // nothing runs Autoconf
		}
		d.archiveSource(t)
		return
	}
	d.addCommands(`top=$REPROSIGN_NAME-$REPROSIGN_VERSION`, `git archive --prefix="$top/" HEAD | tar -x`)
	for _, dir := range t.Submodules {
		d.addCommands(fmt.Sprintf(`git -C %s archive HEAD | tar -x -C "$top"/%[1]s`, words.Shell(dir)))
	}
	d.addCommands(`cd "$top"`)
	d.bootstrap(t, script)
	d.addCommands("cd ..", `tar -czf "$top.tar.gz" --exclude=autom4te.cache "$top"`)
	d.outputs = []string{"$REPROSIGN_NAME-$REPROSIGN_VERSION.tar.gz"}
	d.normalize = d.outputs
	d.warnOfOtherFormats(t)
}

// autoconfError matches the code with which a configure script fails.
var autoconfError = regexp.MustCompile(`AC_MSG_(ERROR|FAILURE)|A[CS]_ERROR|\bexit 1`)

// needAutoconfChecks adds to d.needs what the Autoconf code in configure checks for: the
// pkg-config modules, and those libraries, headers and programs whose check is closely
// followed by an error. It does not evaluate conditions, because a needless package only
// costs time.
func (d *draft) needAutoconfChecks(configure string) {
	for _, c := range calls(configure, `PKG_CHECK_MODULES|AC_CHECK_LIB|AC_SEARCH_LIBS|AC_CHECK_HEADERS?|AC_(?:CHECK|PATH)_(?:PROG|TOOL)S?`) {
		switch {
		case c.name == "PKG_CHECK_MODULES":
			d.install("pkgconf")
			d.needModules(c.arg(1))
		case !autoconfError.MatchString(c.rest): // no error follows, so the check is optional
		case c.name == "AC_CHECK_LIB":
			d.need(asLibrary, wordsOf(c.arg(0))...)
		case c.name == "AC_SEARCH_LIBS":
			d.need(asLibrary, wordsOf(c.arg(1))...)
		case strings.HasPrefix(c.name, "AC_CHECK_HEADER"):
			d.need(asHeader, wordsOf(c.arg(0))...)
		default:
			d.need(asProgram, wordsOf(c.arg(1))...)
		}
	}
}
