// Package verdict is the structured form of the signer's verdict on a repository index.
//
// On the bus, a verdict describes each package in a sentence, and released programs reject
// additional members. [Parse] and [Verdict.Message] convert between such a message and a
// [Verdict].
package verdict

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// Verdict counts the packages of an index, and explains the first refused and uncovered
// packages. A package is covered if the log has a decision to sign its file. The index may
// be signed if Refused is 0.
type Verdict struct {
	Rule attest.IndexRule
	// Packages counts all packages. Covered, Exempt and Kept count those that may be listed
	// because of a decision, an admins' exemption, or the last signed index. Uncompared
	// counts the covered packages whose dependencies could not be compared with the index.
	// See [attest.Counts].
	Packages, Covered, Exempt, Kept, Uncompared int
	// Refused is the number of packages that must not be listed.
	Refused int

	// Problems lists the first [coverage.MaxProblems] refused packages. Uncovered lists, up
	// to the same limit, the packages that the rule allows although they are neither
	// covered nor exempt.
	Problems, Uncovered Problems
	// UncomparedFiles has the paths of the first packages that Uncompared counts.
	UncomparedFiles []string
}

// Of returns the verdict for the result of [coverage.Judge] under rule.
func Of(rule attest.IndexRule, r coverage.Result) *Verdict {
	v := &Verdict{
		Rule:       rule,
		Packages:   r.Counts.Packages,
		Covered:    r.Counts.Covered,
		Exempt:     r.Counts.Exempt,
		Kept:       r.Counts.Kept,
		Uncompared: r.Counts.Uncompared,
		Refused:    r.Refused,
		Problems:   abbreviate(r.Problems),
		Uncovered:  abbreviate(r.Uncovered),
	}
	for _, path := range r.Uncompared {
		v.UncomparedFiles = append(v.UncomparedFiles, attest.CleanReason(path))
	}
	return v
}

// abbreviate shortens the paths of rpm packages, which would leave little room for the reason in a message.
func abbreviate(found []coverage.Problem) Problems {
	var problems Problems
	for _, p := range found {
		problems = append(problems, NewProblem(pkgname.AbbreviateRPMPath(p.File), p.Why))
	}
	return problems
}

// Parse returns the verdict in a message from a signer of any version. It returns nil if message is nil.
func Parse(message *bus.IndexVerdict) *Verdict {
	if message == nil {
		return nil
	}
	return &Verdict{
		Rule:            message.Rule,
		Packages:        message.Packages,
		Covered:         message.Covered,
		Exempt:          message.Exempt,
		Kept:            message.Kept,
		Uncompared:      message.Uncompared,
		Refused:         message.Refused,
		Problems:        parseLines(message.Problems),
		Uncovered:       parseLines(message.Uncovered),
		UncomparedFiles: message.UncomparedFiles,
	}
}

// Message returns v as it is sent on the bus. It cuts each sentence to [attest.MaxReason] bytes.
func (v *Verdict) Message() bus.IndexVerdict {
	return bus.IndexVerdict{
		Rule:            v.Rule,
		Packages:        v.Packages,
		Covered:         v.Covered,
		Exempt:          v.Exempt,
		Kept:            v.Kept,
		Uncompared:      v.Uncompared,
		Refused:         v.Refused,
		Problems:        formatLines(v.Problems),
		Uncovered:       formatLines(v.Uncovered),
		UncomparedFiles: v.UncomparedFiles,
	}
}
