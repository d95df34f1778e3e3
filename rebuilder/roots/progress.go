package roots

import (
	"bytes"
	"regexp"
	"slices"

	"github.com/reprosign/reprosign/attest/buildenv"
)

// progress is an [io.Writer] that scans an installation's output to find the package at
// which it failed. Packages can print anything, so it accepts only the names and digests
// of the listed packages.
type progress struct {
	// packageLine is the result of [packageLinePattern].
	packageLine *regexp.Regexp
	packages    []buildenv.Package
	line        []byte // the beginning of the unfinished line
	// at is the package of the first error, or else the package that was named last. It is
	// nil until a line names one.
	at     *buildenv.Package
	failed bool // an error was seen; dpkg continues, but the first error explains the rest
}

// packageLinePattern returns a pattern for the lines in which the script unpackFiles or a
// package manager names a package or its file. prefix matches what the package manager
// prints before the name, and must have exactly one group.
//
// In a match, group 1 is not empty if the line reports an error. Group 2 is the package's
// name, or its digest, which is the name of its file.
func packageLinePattern(prefix string) *regexp.Regexp {
	return regexp.MustCompile(`^(?:Unpacking |` + prefix + `)([^\s:]+?)(?:[ :]|\.\.\.$|$)`)
}

func (p *progress) Write(data []byte) (int, error) {
	const maxLineBytes = 512
	for part := range bytes.Lines(data) {
		text, complete := bytes.CutSuffix(part, []byte("\n"))
		p.line = append(p.line, text[:min(len(text), maxLineBytes-len(p.line))]...)
		if complete {
			p.scanLine(string(p.line))
			p.line = p.line[:0]
		}
	}
	return len(data), nil
}

func (p *progress) scanLine(line string) {
	m := p.packageLine.FindStringSubmatch(line)
	if m == nil || p.failed {
		return
	}
	if i := slices.IndexFunc(p.packages, func(k buildenv.Package) bool { return k.Name == m[2] || k.SHA256.String() == m[2] }); i >= 0 {
		p.at, p.failed = &p.packages[i], m[1] != ""
	}
}
