package signer

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/status/stop"
	"github.com/reprosign/reprosign/signer/ledger"
)

// evaluation is the signer's own result about an index. Each index is evaluated for its decision
// and again for its signature, and all other requests wait for the log meanwhile. So the result is
// used again if nothing that it follows from has changed.
type evaluation struct {
	inputs
	logSize int64
	result  coverage.Result
}

// inputs is what an evaluation follows from, besides the size of the log and the time.
type inputs struct {
	log                       *translog.Follower // a restore replaces it
	request, policy, previous attest.Digest
	signed                    decidedIndex
}

// evaluate judges the packages of an index by what the log says now.
func (c *indexCase) evaluate(v ledger.View, now *repository, e earlier) coverage.Result {
	in := inputs{log: v.Follower, request: c.digest, policy: c.version.Digest, previous: c.previous}
	if c.signed != nil {
		in.signed = *c.signed
	}
	// The one new entry is the decision about this index.
	if last := c.evaluated.Swap(nil); last != nil && last.inputs == in && c.newest.Index == last.logSize && v.Size() == last.logSize+1 {
		return last.result
	}
	log := &timedHistory{History: stop.History{Follower: v.Follower}}
	q := coverage.Question{Suite: c.suite.Name, Index: c.rules, Publisher: c.request.Publisher, At: c.at, Previous: c.previous, MayStay: e.signed.listing}
	result := coverage.Judge(log, q, now.listing, e.decided.listing)
	if !log.dependsOnTime {
		c.evaluated.Store(&evaluation{in, v.Size(), result})
	}
	return result
}

// timedHistory notes whether one of its answers could be different at another time.
type timedHistory struct {
	stop.History

	dependsOnTime bool
}

// Exempt implements [coverage.History]. It is the only question that names a time.
func (h *timedHistory) Exempt(sha256 attest.Digest, at attest.Time) (exempt, ended bool) {
	exempt, ended = h.History.Exempt(sha256, at)
	h.dependsOnTime = h.dependsOnTime || exempt || ended
	return exempt, ended
}
