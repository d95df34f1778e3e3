package store

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// maxStatements bounds what one rebuilder may say about one release. An honest
// one says one thing, and some more if its machines have faults. The last place is
// kept for a vote.
const maxStatements = 16

// ballot is a locked release with all statements on it, as ingest needs it.
type ballot struct {
	release    attest.Digest
	rebuilders []string // who may vote
	operatorOf []string // each of them
	threshold  int
	deadline   time.Time
	open       bool       // the vote set is
	dueAt      *time.Time // when it is evaluated; nil once that is over

	statements  []statement
	equivocated []string // operators
}

// statement is one row of the table statements.
type statement struct {
	digest      attest.Digest
	rebuilder   string
	operator    string
	set         attest.Digest // zero in a report
	disposition coordinator.Disposition
	vote        bool // its operator's first in time
}

func (k *ballot) add(s statement) {
	if _, contradicts := k.contradicted(s); contradicts && !slices.Contains(k.equivocated, s.operator) {
		k.equivocated = append(k.equivocated, s.operator)
	}
	k.statements = append(k.statements, s)
}

// contradicted returns a statement by which its operator said that the build
// gave another set: its vote, if that is one.
func (k *ballot) contradicted(s statement) (before statement, ok bool) {
	if s.set.IsZero() {
		return before, false
	}
	for _, earlier := range k.statements {
		if earlier.operator == s.operator && !earlier.set.IsZero() && earlier.set != s.set && (!ok || earlier.vote) {
			before, ok = earlier, true
		}
	}
	return before, ok
}

// place gives a statement its disposition and adds it to the ballot if it is
// kept. One that is stored already is known. The first that contradicts its
// operator's vote comes with the statement that it contradicts.
func (k *ballot) place(s *statement, now time.Time) (known bool, contradicted attest.Digest) {
	count := 0
	for _, before := range k.statements {
		if before.digest == s.digest {
			s.disposition = before.disposition
			return true, contradicted
		}
		if before.rebuilder == s.rebuilder {
			count++
		}
	}
	invited := slices.Index(k.rebuilders, s.rebuilder)
	if invited < 0 {
		s.disposition = coordinator.NotInvited
		return false, contradicted
	}
	s.operator = k.operatorOf[invited]
	vote := !s.set.IsZero()
	switch {
	case vote && now.After(k.deadline):
		s.disposition = coordinator.AfterDeadline
		return false, contradicted
	case count >= maxStatements, count == maxStatements-1 && !vote:
		s.disposition = coordinator.TooMany
		return false, contradicted
	}
	s.disposition = coordinator.Counted
	if !k.open || now.After(k.deadline.Add(coordinator.ReportTime)) {
		s.disposition = coordinator.Late
	}
	if before, contradicts := k.contradicted(*s); contradicts {
		if !slices.Contains(k.equivocated, s.operator) {
			contradicted = before.digest
		}
		if k.open {
			s.disposition = coordinator.Contradicts
		}
	}
	voted := slices.ContainsFunc(k.statements, func(before statement) bool { return before.vote && before.operator == s.operator })
	s.vote = vote && !voted && s.disposition == coordinator.Counted
	k.add(*s)
	return false, contradicted
}

// enoughAnswered reports whether at least n operators have answered. It is only a hint
// to evaluate without the delay of gathering. policy.Evaluate alone decides.
func (k *ballot) enoughAnswered() bool {
	answered := map[string]bool{}
	for _, s := range k.statements {
		answered[s.operator] = true
	}
	return len(answered) >= k.threshold
}

func errMissing(what string, d attest.Digest) error {
	return fmt.Errorf("%s %s is missing in the database: restore it from a backup or a mirror", what, d)
}
