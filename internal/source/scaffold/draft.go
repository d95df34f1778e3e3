package scaffold

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/archive/apt"
	"github.com/reprosign/reprosign/internal/source/project"
)

// draft is a build file (.reprosign.yaml) under construction, with notes and warnings for
// the maintainer. A template, the function for one build system, fills it in. Empty
// settings are left out.
type draft struct {
	kind string // the build system, such as "autotools"

	name      string
	packages  []string // in any order, with repetitions
	locks     []string
	command   []string // lines
	outputs   []string
	normalize []string
	checksums string
	// These three fields make up the setting "go". withoutGo stands for "go: false".
	withoutGo bool
	toolchain string
	platforms []string
	// more holds additional lines of YAML, such as "tarball: true".
	more []string

	// supportFiles are the texts of further files to write with the build file, by path.
	supportFiles map[string]string
	// payload describes the files that the command installs to be packed into a deb or rpm.
	// It is nil if there are none.
	payload *payload
	// copied holds the scripts of the project's CI release job that the command runs in
	// rewritten form.
	copied []string
	// needs are files that the build requires. [draft.lookUpNeeds] turns them into
	// packages.
	needs []apt.Need
	// goChoices are the versions of Go that the release jobs request.
	goChoices []goChoice
	notes     []string // what the maintainer has to do or check
	warnings  []string // why the build may fail or produce other files
	// omissions are the warnings about what the build leaves out. The file has them as comments.
	omissions []string
}

// addCommands appends lines to the build file's command. Text from the tree must be quoted
// with [words.Shell].
func (d *draft) addCommands(lines ...string) { d.command = append(d.command, lines...) }

// install adds Debian packages to the build file's setting packages.
func (d *draft) install(packages ...string) { d.packages = append(d.packages, packages...) }

// addSupportFile adds a file to write with the build file.
func (d *draft) addSupportFile(name, text string) {
	if d.supportFiles == nil {
		d.supportFiles = map[string]string{}
	}
	d.supportFiles[name] = text
}

func (d *draft) notef(format string, args ...any) {
	d.notes = append(d.notes, fmt.Sprintf(format, args...))
}

func (d *draft) warnf(format string, args ...any) {
	d.warnings = append(d.warnings, fmt.Sprintf(format, args...))
}

// omitf warns of something that the project ships or does for a release, and that the build leaves out.
func (d *draft) omitf(format string, args ...any) {
	d.warnf(format, args...)
	d.omissions = append(d.omissions, fmt.Sprintf(format, args...))
}

func (d *draft) encode() []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "# How reprosign builds a release (%s). Try it with: reprosign build\n", d.kind)
	writeText(&b, "name", d.name)
	writeList(&b, "packages", slices.Compact(slices.Sorted(slices.Values(d.packages))))
	writeList(&b, "locks", d.locks)
	if len(d.command) > 0 {
		b.WriteString("command: |\n")
		for line := range strings.SplitSeq(strings.Join(d.command, "\n"), "\n") {
			b.WriteString("  " + words.Plain(line) + "\n") // YAML has more line breaks than the shell
		}
	}
	writeList(&b, "outputs", d.outputs)
	writeList(&b, "normalize", d.normalize)
	writeText(&b, "checksums", d.checksums)
	for _, line := range d.more {
		b.WriteString(line + "\n")
	}
	b.WriteString(d.goSettings())
	// Reviewers of the file have not seen the warnings, so repeat the omissions as
	// comments.
	for _, omission := range d.omissions {
		b.WriteString("# " + words.Plain(omission) + "\n")
	}
	return b.Bytes()
}

func writeText(b *bytes.Buffer, key, value string) {
	if value != "" {
		fmt.Fprintf(b, "%s: %s\n", key, scalar(value))
	}
}

func writeList(b *bytes.Buffer, key string, values []string) {
	const width = 100
	items := make([]string, len(values))
	for i, v := range values {
		items[i] = scalar(v)
	}
	switch line := strings.Join(items, ", "); {
	case len(line) > width:
		fmt.Fprintf(b, "%s:\n  - %s\n", key, strings.Join(items, "\n  - "))
	case line != "":
		fmt.Fprintf(b, "%s: [%s]\n", key, line)
	}
}

var plainScalar = regexp.MustCompile(`\A[A-Za-z_$][\w$./*+-]*\z`)

// scalar returns text as a YAML string, quoted if necessary.
func scalar(text string) string {
	if plainScalar.MatchString(text) && !project.IsSwitchWord(text) {
		return text
	}
	return strconv.Quote(text) // YAML has all of Go's escapes
}

// releaseArchive adds pattern to the outputs and to the setting "normalize", which makes
// the metadata in archives reproducible. The entry in "normalize" matches any version, so
// that a file with the wrong version is reported as such and not as missing.
func (d *draft) releaseArchive(pattern string) {
	d.outputs = append(d.outputs, pattern)
	d.normalize = append(d.normalize, anyVersion.Replace(pattern))
}

var anyVersion = strings.NewReplacer("*-$REPROSIGN_VERSION", "*", "*$REPROSIGN_VERSION", "*", "$REPROSIGN_VERSION", "*")
