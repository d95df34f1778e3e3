package store

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

// maxStatements limits the statements that one rebuilder may store about one release. An
// honest rebuilder makes one, plus a few failure reports if its machines have faults. The
// last place is reserved for a vote, so that reports cannot crowd the vote out.
const maxStatements = 16

// ballot is the in-memory state of a locked release and its statements. A statement is
// either a vote for a set of artifacts or a failure report. [Writer.Ingest] uses the ballot
// to give each new statement its disposition, which says whether the statement is stored
// and whether it counts.
type ballot struct {
	release    attest.Digest
	rebuilders []string // the invited rebuilders
	operatorOf []string // the operator of each of rebuilders
	threshold  int
	deadline   time.Time
	open       bool       // new votes still count
	dueAt      *time.Time // time of the next evaluation; nil if there is none

	statements  []statement
	equivocated []string // operators that have voted for two different sets
}

// statement is one row of the table statements.
type statement struct {
	digest      attest.Digest
	rebuilder   string
	operator    string
	set         attest.Digest // the artifact set; zero in a failure report
	disposition coordinator.Disposition
	isFirstVote bool // this is the operator's first counted vote
}

// add appends s to the ballot. If s contradicts an earlier vote of its operator, add
// records that the operator has equivocated.
func (k *ballot) add(s statement) {
	if _, contradicts := k.contradicted(s); contradicts && !slices.Contains(k.equivocated, s.operator) {
		k.equivocated = append(k.equivocated, s.operator)
	}
	k.statements = append(k.statements, s)
}

// contradicted returns an earlier statement by the operator of s that names a different
// artifact set, and reports whether there is one. It prefers the operator's counted vote.
func (k *ballot) contradicted(s statement) (before statement, ok bool) {
	if s.set.IsZero() {
		return before, false
	}
	for _, earlier := range k.statements {
		if earlier.operator == s.operator && !earlier.set.IsZero() && earlier.set != s.set && (!ok || earlier.isFirstVote) {
			before, ok = earlier, true
		}
	}
	return before, ok
}

// place sets the disposition of s, which arrived at the time now. If s is to be stored,
// place also sets its operator and isFirstVote, and adds it to the ballot. alreadyStored
// reports that s is a duplicate, which keeps its first disposition. If s is the first vote
// with which its operator contradicts itself (equivocates), contradicted is the digest of
// the earlier vote, and otherwise zero.
func (k *ballot) place(s *statement, now time.Time) (alreadyStored bool, contradicted attest.Digest) {
	fromRebuilder := 0
	for _, earlier := range k.statements {
		if earlier.digest == s.digest {
			s.disposition = earlier.disposition
			return true, contradicted
		}
		if earlier.rebuilder == s.rebuilder {
			fromRebuilder++
		}
	}
	position := slices.Index(k.rebuilders, s.rebuilder)
	if position < 0 {
		s.disposition = coordinator.NotInvited
		return false, contradicted
	}
	s.operator = k.operatorOf[position]
	isVote := !s.set.IsZero()
	switch {
	case isVote && now.After(k.deadline):
		s.disposition = coordinator.AfterDeadline
		return false, contradicted
	// The rebuilder has used all its places, or s is a report and would take the last
	// place, which is reserved for a vote.
	case fromRebuilder >= maxStatements, fromRebuilder == maxStatements-1 && !isVote:
		s.disposition = coordinator.TooMany
		return false, contradicted
	}
	s.disposition = coordinator.Counted
	// s is stored but does not count if voting has closed, or if it is a failure report
	// that comes more than ReportTime after the deadline. Reports get this extra time
	// because the deadline itself ends builds.
	if !k.open || now.After(k.deadline.Add(coordinator.ReportTime)) {
		s.disposition = coordinator.Late
	}
	// Report only the operator's first contradiction. After voting has closed, a
	// contradiction is still reported, but s keeps the disposition Late.
	if earlier, contradicts := k.contradicted(*s); contradicts {
		if !slices.Contains(k.equivocated, s.operator) {
			contradicted = earlier.digest
		}
		if k.open {
			s.disposition = coordinator.Contradicts
		}
	}
	hasVoted := slices.ContainsFunc(k.statements, func(earlier statement) bool { return earlier.isFirstVote && earlier.operator == s.operator })
	s.isFirstVote = isVote && !hasVoted && s.disposition == coordinator.Counted
	k.add(*s)
	return false, contradicted
}

// enoughAnswered reports whether at least threshold operators have made a statement. It is
// only a hint to evaluate the release without the usual delay; policy.Evaluate alone
// decides.
func (k *ballot) enoughAnswered() bool {
	answered := map[string]bool{}
	for _, s := range k.statements {
		answered[s.operator] = true
	}
	return len(answered) >= k.threshold
}

// errMissing returns the error for a row that must exist but does not.
func errMissing(what string, d attest.Digest) error {
	return fmt.Errorf("%s %s is missing in the database: restore it from a backup or a mirror", what, d)
}
