package lostnames

import (
	"bufio"
	"errors"
	"io"
	"os"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/durable"
)

// maxLine bounds a line of a signer's copy of the log, in bytes.
const maxLine = 64 << 20

// InEndedLog reads the signer's copy of an ended log at path. A log is ended, and a new one
// begun, when a restore from backup has lost entries. Users may already have the files that
// those entries signed, so their names must not be signed again with other content.
//
// InEndedLog returns the log's withdrawals, and the names of the signed files, each bound
// to its content. It takes names only from the entries for which isLost returns true; a
// fact is the signer's summary of one entry. It also returns the names and withdrawals that
// the log had carried over from an earlier restore.
//
// It omits the names and withdrawals that the admins have lifted (canceled).
func InEndedLog(path string, isLost func(index int64, fact *translog.Fact) bool) (attest.Lost, error) {
	f, err := os.Open(path)
	if err != nil {
		return attest.Lost{}, err
	}
	defer f.Close()
	log := endedLog{
		openings: map[attest.Digest]*translog.OpeningFact{}, files: map[attest.Digest][]attest.Digest{}, lifted: map[attest.Digest]bool{},
	}
	lines := bufio.NewReader(f)
	for index := int64(0); ; index++ {
		fact, err := nextFact(lines)
		if errors.Is(err, io.EOF) || errors.Is(err, durable.ErrTorn) {
			return log.withoutLifted(), nil
		}
		if err != nil {
			return attest.Lost{}, err
		}
		// Skip an entry that breaks the log's rules.
		if fact.Problem != "" {
			continue
		}
		if err := log.learnFact(fact, isLost(index, fact)); err != nil {
			return attest.Lost{}, err
		}
	}
}

// RevocationsInLog returns the OpenPGP signatures of the revocations in a signer's copy of
// a log. It ignores an incomplete last line. For other damage, it returns an error together
// with the signatures before the damage.
func RevocationsInLog(path string) (signatures [][]byte, _ error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	lines := bufio.NewReader(f)
	for {
		fact, err := nextFact(lines)
		if errors.Is(err, io.EOF) || errors.Is(err, durable.ErrTorn) {
			return signatures, nil
		}
		if err != nil {
			return signatures, err
		}
		if fact.Revocation != nil {
			signatures = append(signatures, fact.Revocation.Signature)
		}
	}
}

// nextFact returns the next fact, the signer's summary of one log entry. It skips the lines
// that have no fact: the file's header, and checkpoints.
func nextFact(lines *bufio.Reader) (*translog.Fact, error) {
	for {
		data, err := durable.ReadLine(lines, maxLine)
		if err != nil {
			return nil, err
		}
		var line struct {
			Fact *translog.Fact `json:"fact"`
		}
		if err := json.Unmarshal(data, &line); err != nil {
			return nil, err
		}
		if line.Fact != nil {
			return line.Fact, nil
		}
	}
}

// endedLog accumulates names and withdrawals while a log is read.
type endedLog struct {
	openings    map[attest.Digest]*translog.OpeningFact // by release
	files       map[attest.Digest][]attest.Digest       // digests of the files that were decided to be signed, by request
	lifted      map[attest.Digest]bool
	withdrawals []*translog.RecordFact
	found       attest.Lost
}

// learnFact records f. isLost is true if the restored log does not have f's entry.
func (l *endedLog) learnFact(f *translog.Fact, isLost bool) error {
	switch {
	case f.Opening != nil:
		l.openings[f.Statement] = f.Opening
	case f.Decision != nil:
		return l.learnDecision(f.Decision, isLost)
	case f.Kind == translog.KindApprovedDecision && isLost:
		d, err := f.ApprovedDecision()
		if err != nil {
			return err
		}
		l.found.Names = append(l.found.Names, OfApproval(d.Approved())...)
	// The log has carried these items over from an earlier restore.
	case f.Loss != nil:
		l.found.Names = append(l.found.Names, f.Loss.Names...)
		l.found.Withdrawals = append(l.found.Withdrawals, f.Loss.Withdrawals...)
	case f.Record == nil || len(f.Record.Bodies) == 0:
		// The fact is neither a withdrawal nor a lift.
	case f.Kind == translog.KindWithdrawal:
		l.withdrawals = append(l.withdrawals, f.Record)
	// The record may be a lift, by which the admins cancel withdrawals or lost names.
	default:
		for _, d := range f.Record.Lifts {
			l.lifted[d] = true
		}
	}
	return nil
}

// learnDecision records the files of d, because a later withdrawal may cover them. It
// records their names only if isLost is true.
func (l *endedLog) learnDecision(d *translog.DecisionFact, isLost bool) error {
	o := l.openings[d.Release]
	if o == nil {
		return errors.New("it has a decision without the opening of its release")
	}
	for _, a := range d.Artifacts {
		l.files[o.Request] = append(l.files[o.Request], a.SHA256)
		if isLost {
			l.found.Names = append(l.found.Names, Name{Suite: o.Suite, Source: o.Source, Version: o.Version, Name: a.Name, SHA256: a.SHA256})
		}
	}
	return nil
}

// withoutLifted returns the names and withdrawals that were found, except what the admins
// have lifted. If they lifted the withdrawal statement of a release, the release stays
// withdrawn, but its files do not.
func (l *endedLog) withoutLifted() attest.Lost {
	all := l.found.Withdrawals
	for _, record := range l.withdrawals {
		all = append(all, splitWithdrawal(l.withdrawalOf(record))...)
	}
	isLifted := func(n Name) bool { return l.lifted[n.ID()] }
	result := attest.Lost{Names: slices.DeleteFunc(l.found.Names, isLifted)}
	for _, w := range all {
		if l.lifted[w.ID()] {
			continue
		}
		if l.lifted[w.Statement] { // a lift frees the files, and the release stays withdrawn
			w.OnlyRelease = true
			w.Files = nil
			w.Signed = nil
		}
		// Keep the withdrawal only if it still stops a request or a file.
		if !w.Request.IsZero() || len(w.Files) > 0 {
			result.Withdrawals = append(result.Withdrawals, w)
		}
	}
	return Merge(result)
}

// withdrawalOf converts record to a LostWithdrawal that includes the request and the files
// that it covers. The next log needs both, because it may have neither the opening of the
// release nor its decision.
func (l *endedLog) withdrawalOf(record *translog.RecordFact) attest.LostWithdrawal {
	// Bodies holds the digests of the envelopes that the record logs, here the withdrawal.
	w := attest.LostWithdrawal{Statement: record.Bodies[0], Role: record.Role, By: record.By, OnlyRelease: record.OnlyRelease, Signed: record.Withdrawal}
	if w.Role == "" { // facts of older programs name no role
		w.Role = attest.RoleAdmin
	}
	if !record.File.IsZero() {
		w.Files = []attest.Digest{record.File}
	}
	if o := l.openings[record.Release]; o != nil {
		w.Request = o.Request
		if !w.OnlyRelease {
			w.Files = l.files[o.Request]
		}
	}
	return w
}
