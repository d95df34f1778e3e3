package verdict

import (
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// Kind classifies a [Problem] with a package in a repository index, so that programs can
// react to it.
type Kind int

// The kinds of a [Problem].
const (
	Other          Kind = iota // no program reacts to the problem
	Undecided                  // no decision names the package
	OtherRelations             // the index entry has other dependencies or conflicts than the package
	Withdrawn                  // the package's release is withdrawn
	Older                      // the index may not go back to the package's version
	Fallback                   // machines would install the package in place of a higher version for another architecture
)

// kindPatterns recognizes each kind by the first words of its reason. Released signers send
// these words, so a pattern must still match them after a reason is reworded.
var kindPatterns = map[Kind]*regexp.Regexp{
	Undecided:      regexp.MustCompile(`^no decision in the log names it`),
	OtherRelations: regexp.MustCompile(`^its relations in the index differ from those in the package`),
	Withdrawn:      regexp.MustCompile(`^it was withdrawn by `),
	Older:          regexp.MustCompile(`^(its version \S+ is lower than |it was listed before and another version replaced it)`),
	Fallback:       regexp.MustCompile(`^machines would fall back to it from `),
}

// Problem says why a package is refused, or why no decision covers it.
type Problem struct {
	Kind Kind
	// Path is the package's path in the repository. The path of an rpm may be abbreviated,
	// so compare it only with [Problems.Index]. Path is empty if the signer's message names
	// no package.
	Path string
	// Why is the reason, and Advice is the next step. Advice may be empty.
	Why, Advice string
}

// NewProblem returns the problem of the package at path. sentence is the reason, optionally followed by a
// semicolon and the next step.
func NewProblem(path, sentence string) Problem {
	p := Problem{Path: path}
	p.Why, p.Advice, _ = strings.Cut(sentence, "; ")
	for kind, beginning := range kindPatterns {
		if beginning.MatchString(p.Why) {
			p.Kind = kind
		}
	}
	return p
}

// String formats the problem as one human-readable line.
func (p Problem) String() string {
	line := p.Why
	if p.Path != "" {
		line = p.Path + ": " + line
	}
	if p.Advice != "" {
		line += "; " + p.Advice
	}
	return line
}

// Problems lists problems with the packages of one index.
type Problems []Problem

// Index returns the position of the problem about the package at path, or -1 if there is none. path must be
// complete, as the index lists it.
func (problems Problems) Index(path string) int {
	abbreviated := pkgname.AbbreviateRPMPath(path)
	return slices.IndexFunc(problems, func(p Problem) bool { return p.Path == path || p.Path == abbreviated })
}

// Has reports whether any of the problems is of the given kind.
func (problems Problems) Has(kind Kind) bool {
	return slices.ContainsFunc(problems, func(p Problem) bool { return p.Kind == kind })
}

// parseLines parses lines in the format of [Problem.String].
func parseLines(lines []string) Problems {
	var problems Problems
	for _, line := range lines {
		path, sentence, hasPath := strings.Cut(line, ": ")
		if !hasPath { // The limit on the line's length has cut a very long path.
			path = ""
			sentence = line
		}
		problems = append(problems, NewProblem(path, sentence))
	}
	return problems
}

func formatLines(problems Problems) []string {
	var lines []string
	for _, p := range problems {
		lines = append(lines, attest.CleanReason(p.String()))
	}
	return lines
}
