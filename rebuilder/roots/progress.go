package roots

import (
	"bytes"
	"regexp"
	"slices"

	"github.com/reprosign/reprosign/attest/buildenv"
)

// progress reads what an installation prints, to tell at which package it failed. Packages can
// print anything, so only names from the list are believed.
type progress struct {
	packages []buildenv.Package
	line     []byte // the beginning of the unfinished line
	at       *buildenv.Package
	failed   bool // dpkg goes on after an error, and the first one explains the others
}

// step matches the lines in which dpkg, pacman and unpackFiles name a package or its file.
var step = regexp.MustCompile(`^(?:(dpkg: error processing (?:package |archive ` + packagesPath + `/))|Unpacking |Setting up |installing )([^\s:]+?)(?:[ :]|\.\.\.$|$)`)

func (p *progress) Write(data []byte) (int, error) {
	const enough = 512
	for part := range bytes.Lines(data) {
		text, complete := bytes.CutSuffix(part, []byte("\n"))
		p.line = append(p.line, text[:min(len(text), enough-len(p.line))]...)
		if complete {
			p.read(string(p.line))
			p.line = p.line[:0]
		}
	}
	return len(data), nil
}

func (p *progress) read(line string) {
	m := step.FindStringSubmatch(line)
	if m == nil || p.failed {
		return
	}
	if i := slices.IndexFunc(p.packages, func(k buildenv.Package) bool { return k.Name == m[2] || k.SHA256.String() == m[2] }); i >= 0 {
		p.at, p.failed = &p.packages[i], m[1] != ""
	}
}
