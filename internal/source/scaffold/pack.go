package scaffold

import (
	"cmp"
	_ "embed"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/scaffold/goreleaser"
)

// packScript makes a deb and an rpm from a directory of installed files. A generated build
// file calls it if the project has a package repository and the template installs files to
// pack; see [payload]. Each project commits a copy, so a later version of reprosign cannot
// change the packages of an old tag.
//
//go:embed pack.sh
var packScript string

const (
	// packPath is the usual path of packScript in a project.
	packPath = "tools/pack"
	// otherPackPath is the path in a project that already uses packPath or its directory.
	otherPackPath = ".reprosign-pack"

	// installRoot is the directory into which a template installs the program for the build machine's
	// architecture. It is outside the checkout, which must stay clean.
	installRoot = `"$HOME/root"`
)

// payload describes the files that a draft's command installs for packScript.
type payload struct {
	roots []payloadRoot
	// description and license come from the project's files, and may be empty.
	description, license string
}

// payloadRoot holds two shell words: a directory with installed files, and their Debian architecture.
type payloadRoot struct{ dir, architecture string }

// packInstallRoot records that the command fills installRoot with programs that may be linked dynamically.
func (d *draft) packInstallRoot(t *tree, description, license string) {
	root := payloadRoot{installRoot, `"$(dpkg --print-architecture)"`}
	d.payload = &payload{roots: []payloadRoot{root}, description: description, license: license}
	if t.keyring.Deb {
		d.install("dpkg-dev")
	}
}

// addPackStep adds the steps that pack the draft's payload as a deb, an rpm, or both.
// t.keyring says which of these formats the project's repository has. It also changes d.name
// into a valid package name.
//
// If the repository has both formats, the rpm is left out for a program that seems to link
// Debian's libraries. So d.packages must be complete before the call.
func (d *draft) addPackStep(t *tree) {
	d.name = packageName(cmp.Or(d.name, t.Name))
	script := choosePackPath(t)
	d.addSupportFile(script, strings.ReplaceAll(packScript, packPath, script))
	d.install("file")

	var formats []string
	if t.keyring.Deb {
		formats = append(formats, "deb")
	}
	libraries := d.libraryPackages()
	switch {
	case !t.keyring.RPM:
	case t.keyring.Deb && libraries != nil:
		d.omitf("left out: the rpm, because the program seems to use %s, and rpm distributions may lack Debian's builds of these libraries; "+
			"if it does not, or links them statically, add rpm to the line that calls %s", words.And(libraries), script)
	default:
		formats = append(formats, "rpm")
	}

	if d.payload.description == "" {
		d.notef("customers see PACK_DESCRIPTION in the build file, so replace it by a line about your program")
	}
	d.export("PACK_MAINTAINER", t.maintainer)
	d.export("PACK_DESCRIPTION", cmp.Or(d.payload.description, "The program "+d.name))
	d.export("PACK_LICENSE", d.payload.license)
	for _, root := range d.payload.roots {
		d.addCommands(fmt.Sprintf("sh %s %s %s %s %s", script, root.dir, root.architecture, goreleaser.Out, strings.Join(formats, " ")))
	}
}

// export adds a line that exports a variable, unless value is empty. It puts value on one line.
func (d *draft) export(variable, value string) {
	const maxValue = 200 // characters
	value = strings.Join(strings.Fields(value), " ")
	if value != "" {
		d.addCommands("export " + variable + "=" + words.ShellQuote(fmt.Sprintf("%.*s", maxValue, value)))
	}
}

// packageName returns name without the capitals and underscores that Debian forbids.
func packageName(name string) string {
	return strings.ReplaceAll(strings.ToLower(name), "_", "-")
}

// choosePackPath returns the path at which the project can commit packScript.
func choosePackPath(t *tree) string {
	if slices.Contains(t.Submodules, "tools") {
		return otherPackPath
	}
	info, err := fs.Lstat(t.Tree, "tools")
	if err == nil && !info.IsDir() {
		return otherPackPath
	}
	_, err = fs.Lstat(t.Tree, packPath)
	exists := err == nil
	isEarlierCopy := strings.Contains(t.text(packPath), "PACK_MAINTAINER")
	if exists && !isEarlierCopy {
		return otherPackPath
	}
	return packPath
}

// toolsNamedDev matches the packages that end in -dev, but add no shared library to a program.
var toolsNamedDev = regexp.MustCompile(`\A(libc6|linux-libc|libclang|dpkg|xutils|systemd|autotools)-dev\z`)

// libraryPackages returns the draft's packages whose names suggest a library to link
// against, sorted.
func (d *draft) libraryPackages() []string {
	var libraries []string
	for _, name := range d.packages {
		if strings.HasSuffix(name, "-dev") && !toolsNamedDev.MatchString(name) {
			libraries = append(libraries, name)
		}
	}
	slices.Sort(libraries)
	return slices.Compact(libraries)
}

// warnOfNoInstallRule tells the maintainer that the build system installs nothing. rule is an example
// in the build system's language.
func (d *draft) warnOfNoInstallRule(rule string) {
	d.warnf("the build will fail, because the project seems to install no file; add a rule such as %s, and commit it", rule)
}
