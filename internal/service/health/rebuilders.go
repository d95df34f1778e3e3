package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
)

// OfRebuilders returns a health finding for each suite. The finding is a [Problem] if fewer
// operators than the suite's threshold have a rebuilder that is online and has a valid key.
// Operators are counted per architecture, and an architecture is ignored if too few
// operators build it to ever reach the threshold. upToDate reports whether a rebuilder's
// program is known to support the policy's format.
func OfRebuilders(p *policy.Policy, online, upToDate func(rebuilder string) bool, now time.Time) []Finding {
	findings := make([]Finding, len(p.Suites))
	for i := range p.Suites {
		findings[i] = ofRebuilders(p, &p.Suites[i], online, upToDate, attest.At(now))
	}
	return findings
}

func ofRebuilders(p *policy.Policy, s *policy.Suite, online, upToDate func(string) bool, now attest.Time) Finding {
	var cannotVote []string
	operators := map[string]map[string]bool{} // by architecture and operator: whether the operator can vote
	for i := range p.Rebuilders {
		r := &p.Rebuilders[i]
		if !slices.Contains(s.Rebuilders, r.Key.Name()) {
			continue
		}
		canVote := online(r.Key.Name()) && r.ValidFrom <= now && now < r.ValidUntil
		if !canVote {
			cannotVote = append(cannotVote, r.Key.Name())
		}
		for _, architecture := range r.Architectures {
			if operators[architecture] == nil {
				operators[architecture] = map[string]bool{}
			}
			operators[architecture][r.Operator] = operators[architecture][r.Operator] || canVote
		}
	}
	// fewest becomes the lowest number of operators who can vote for an architecture. The
	// number of rebuilders that can vote is an upper bound.
	fewest := len(s.Rebuilders) - len(cannotVote)
	for _, canVoteByOperator := range operators {
		if len(canVoteByOperator) >= s.Threshold {
			fewest = min(fewest, countTrue(canVoteByOperator))
		}
	}
	f := Finding{
		Level: OK, Topic: Rebuilders, Name: s.Name,
		Text: fmt.Sprintf("suite %s has %s online, and requires %d", s.Name, words.Count(fewest, "operator"), s.Threshold),
	}
	if len(cannotVote) > 0 {
		f.Level = Note
		f.Text += "; offline or without a valid key: " + strings.Join(cannotVote, ", ")
	}
	if fewest < s.Threshold {
		f.Level = Problem
		f.Advice = "ask their operators to run `reprosign doctor`; releases wait until their deadline"
		// A rebuilder that halts reports only that it has stopped, and not why.
		mayBeTooOld := slices.ContainsFunc(cannotVote, func(name string) bool { return !upToDate(name) })
		if format := p.Format(); format > 1 && mayBeTooOld {
			f.Advice += fmt.Sprintf("; a rebuilder that is too old for policy format %d halts, and needs an upgrade", format)
		}
	}
	return f
}

func countTrue(set map[string]bool) (n int) {
	for _, member := range set {
		if member {
			n++
		}
	}
	return n
}
