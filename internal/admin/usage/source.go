package usage

import (
	"errors"
	"path/filepath"
	"regexp"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// explainSourceDirectory recognizes a directory that build or submit was given in place of
// a .dsc: the unpacked source package, or the directory that has the .dsc. It returns an
// improved error, or nil if it does not recognize the mistake.
func (c Command) explainSourceDirectory(err error) error {
	isSubmitMistake := errors.Is(err, submit.ErrOtherDirectory)
	// With --init, the user wants a build file for a Git project, so advice about a .dsc
	// would mislead.
	isBuildMistake := c.Path == "reprosign build" && c.Flags["init"] == "" && errors.Is(err, gitsource.ErrNoRepository)
	if !isSubmitMistake && !isBuildMistake {
		return nil
	}
	dir := "."
	if len(c.Args) > 0 {
		dir = c.Args[0]
	}
	if dsc := dscOfUnpacked(dir); dsc != "" {
		return adviseDSC(replaceMessage(err, "%q is an unpacked Debian source package, but %s takes its .dsc", dir, c.Path), dir, dsc)
	}
	sources, _ := filepath.Glob(filepath.Join(dir, "*.dsc")) // A malformed pattern matches nothing.
	if len(sources) > 0 {
		return failure.Advise(err, "name the source package in it: %s", words.Shell(sources[0]))
	}
	if isSubmitMistake {
		return failure.Advise(err, "name a .dsc, the top directory of a checkout, or git+URL@TAG")
	}
	return nil
}

// explainBuiltFile recognizes a package that build was given in place of its source.
func (c Command) explainBuiltFile(err error) error {
	// With --compare, the arguments may include further packages. "[]" is the value of that
	// flag if it is not set.
	if c.Path != "reprosign build" || c.Flags["compare"] != "[]" || len(c.Args) == 0 || !isBinary(c.Args[0]) {
		return nil
	}
	return failure.Advise(replaceMessage(err, "%s is a package or another binary file, not a source", c.Args[0]),
		"name the .dsc or the Git checkout that it was built from, and add --compare %s", words.Shell(c.Args[0]))
}

// adviseDSC adds advice to err on how to build the file dsc from the unpacked source
// package in dir.
func adviseDSC(err error, dir, dsc string) error {
	pack := "dpkg-source --build ."
	if filepath.Clean(dir) != "." {
		pack = "(cd " + words.Shell(dir) + " && " + pack + ")"
	}
	if isRegular(dsc) {
		return failure.Advise(err, "name %s instead; if you have changed the source since, first run `%s`", words.Shell(dsc), pack)
	}
	return failure.Advise(err, "run `%s`, and then name %s instead", pack, words.Shell(dsc))
}

// changelogHead matches the start of a Debian changelog, with the name and the version without its epoch.
var changelogHead = regexp.MustCompile(`^([a-z0-9][a-z0-9+.-]+) \((?:\d+:)?([A-Za-z0-9.+~-]+)\)`)

// maxChangelogHead is the number of bytes of a changelog in which dscOfUnpacked looks for the version.
const maxChangelogHead = 512

// dscOfUnpacked returns the path of the .dsc that dpkg-source writes for dir, or "" if dir
// has no valid debian/changelog. The file need not exist.
func dscOfUnpacked(dir string) string {
	head := changelogHead.FindSubmatch(readStart(filepath.Join(dir, "debian", "changelog"), maxChangelogHead))
	if head == nil {
		return ""
	}
	return filepath.Join(dir, "..", string(head[1])+"_"+string(head[2])+".dsc")
}
