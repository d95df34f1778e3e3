package scaffold

import (
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
)

// sourceFormat is a format of source archives other than .tar.gz.
type sourceFormat struct {
	ending string
	// automake is the name of Automake's option and make target for the format.
	automake string
	// convert is the shell command that makes the archive from $top.tar, where $top is
	// NAME-VERSION. debianPackage provides its program.
	convert, debianPackage string
	// pattern matches the text of release scripts that publish the format.
	pattern *regexp.Regexp
}

const lzipEnding = ".tar.lz"

var sourceFormats = []sourceFormat{
	{".tar.bz2", "dist-bzip2", `bzip2 --keep "$top.tar"`, "bzip2", regexp.MustCompile(`dist-bzip2|bztar|\.tar\.bz2|\bbzip2 (bz2|-[1-9ck]\b|--best)`)},
	{".tar.xz", "dist-xz", `xz --keep --threads=1 "$top.tar"`, "xz-utils", regexp.MustCompile(`dist-xz|xztar|\.tar\.xz`)},
	{".tar.zst", "dist-zstd", `zstd -19 --single-thread "$top.tar"`, "zstd", regexp.MustCompile(`dist-zstd|\.tar\.zst`)},
	{lzipEnding, "dist-lzip", `lzip --keep "$top.tar"`, "lzip", regexp.MustCompile(`dist-lzip|\.tar\.lz\b|\blzip +(lz|-[1-9ck]\b|--best)`)},
	// Match only source archives, because most other zip files have programs for Windows.
	{".zip", "dist-zip", `tar -xf "$top.tar" && zip -qry "$top.zip" "$top"`, "zip", regexp.MustCompile(`dist-zip|(git[ _]archive|meson dist)[^|\n]*\bzip`)},
}

// archiveSource adds source archives to d, the draft of a build file: .tar.gz, .tar.xz, and
// those other sourceFormats that the project seems to publish. The .tar.gz comes from the
// built-in rule that "tarball: true" selects. The added commands convert it to the other
// formats. They do not call git archive, which unlike that rule omits submodules.
func (d *draft) archiveSource(t *tree) {
	const top = "$REPROSIGN_NAME-$REPROSIGN_VERSION"
	d.addCommands("top="+top, `gzip -dc "$REPROSIGN_OUT/$top.tar.gz" >"$top.tar"`)
	endings := []string{".tar.gz"}
	for _, f := range sourceFormats {
		// Many projects upload a .tar.xz by hand.
		if f.ending != ".tar.xz" && !f.pattern.MatchString(t.procedure.text) {
			continue
		}
		d.install(f.debianPackage)
		d.addCommands(f.convert)
		d.outputs = append(d.outputs, top+f.ending)
		endings = append(endings, f.ending)
		if f.ending == ".zip" {
			d.normalize = append(d.normalize, top+f.ending)
		}
	}
	d.more = append(d.more, "tarball: true")
	if t.rules.Python { // otherwise the sdist would take the tarball's name
		d.more = append(d.more, "python: false")
	}
	// A draft without a payload installs no compiled files for a deb or rpm.
	if d.payload == nil {
		d.notef("the release has the source as %s, and no compiled files; for the .tar.gz alone, keep only name and tarball", words.And(endings))
	}
}

// warnOfOtherFormats warns of the sourceFormats that the project's release scripts seem to
// publish and the outputs lack.
func (d *draft) warnOfOtherFormats(t *tree) {
	for _, f := range sourceFormats {
		built := slices.ContainsFunc(d.outputs, func(output string) bool { return strings.HasSuffix(output, f.ending) })
		if !built && f.pattern.MatchString(t.procedure.text) {
			d.omitf("left out: the source as %s, which the project seems to publish; add it to command and outputs", f.ending)
		}
	}
}

// topDocuments returns the README and license files at the top of the tree, which belong in
// an archive of programs. It skips names that begin with "-", which a command would take
// for options.
func topDocuments(t *tree) []string {
	var files []string
	for _, pattern := range []string{"README*", "*LICEN[CS]E*", "COPYING*"} {
		files = append(files, slices.DeleteFunc(t.list(".", pattern), func(file string) bool { return !t.has(file) || file[0] == '-' })...)
	}
	return files
}
