// Package backlog decides which queued release request is opened next, and when. It does no
// I/O: the coordinator's store passes it a [State].
//
// Requests wait in lanes (see [Lane]), which take turns. A request is opened when its
// publisher is below its quota and enough operators have room for another release.
package backlog

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	// PerQuota is the length of a publisher's queue for each unit of its quota. The quota
	// limits how many of the publisher's requests may be in progress at once.
	PerQuota = 100
	// MaxUrgent is how many requests a publisher may mark as urgent within UrgentPeriod.
	MaxUrgent = 32
	// UrgentPeriod is how long an urgent request counts against MaxUrgent.
	UrgentPeriod = 24 * time.Hour

	// A rebuilder has room for a few open releases for each of its slots (concurrent
	// builds). That number is the suite's deadline divided by timePerBuild, but at least
	// leastPerSlot and at most mostPerSlot. With fewer, a slot would wait for the
	// coordinator after each build. With more, the next suite would wait a long time for
	// its turn.
	timePerBuild = 12 * time.Hour
	leastPerSlot = 2
	mostPerSlot  = 4
)

// PausedReason is the reason shown for a queued request that was paused when the database
// was restored from a backup.
const PausedReason = "after the restore it waits until an admin runs reprosign restore --resume on the coordinator"

// Lane identifies the queued requests of one publisher for one suite and architecture.
type Lane struct {
	Suite, Architecture, Publisher string
}

// Head is the oldest request of a lane that is not paused.
type Head struct {
	Lane

	Request attest.Digest
}

// Load counts the started requests of a lane, which have left the queue and still need
// builds. Such a request is in one of two states:
//
//   - It waits for its release to be opened, and is not paused.
//   - Its release is building, and has results from fewer operators than the threshold.
type Load struct {
	Lane

	Started  int // requests that count against the publisher's quota
	Starting int // how many of Started a coordinator is about to open
}

// Rebuilder describes a rebuilder's capacity, according to its heartbeats, and its pending
// work. An agent is one process of the rebuilder, and a slot runs one build at a time.
type Rebuilder struct {
	Name      string
	Slots     int  // total slots of its running agents, without scheduled ones
	LastSlots int  // slots of its largest agent, running or not
	Scheduled bool // it has an agent that runs on a schedule, or that does not report slots
	Owes      int  // open releases that it is still expected to build
}

// State is a snapshot of the queue and the rebuilders, from which [State.Next] chooses.
type State struct {
	Heads      []Head // in the order of their turns
	Loads      []Load
	Rebuilders []Rebuilder // the rebuilders that have sent a heartbeat
}

// Next returns the request that should leave the queue now, or false if all must wait. It
// may return a request that policy v no longer admits, so that the coordinator can end it.
func (s State) Next(v *policy.Version) (Head, bool) {
	fleet := s.fleet(v)
	var reserved []string // full rebuilders that a lane with an earlier turn is waiting for
	for _, head := range s.Heads {
		suite, err := v.Suite(head.Suite)
		if err != nil {
			return head, true
		}
		publisher, err := v.Publisher(head.Publisher)
		if err != nil {
			return head, true
		}
		pacers := fleet.pacersOf(v, suite, head.Architecture)
		// The policy invites too few operators for a quorum, so waiting would not help.
		if len(pacers.operators) < suite.Threshold {
			return head, true
		}
		ofLane, ofPublisher := s.started(head.Lane)
		if ofPublisher >= pacers.usableQuota(publisher.Quota) {
			continue
		}
		if pacers.operatorsWithRoom(reserved) >= suite.Threshold {
			return head, true
		}
		// Reserve the full rebuilders for this lane. Otherwise a suite that needs more
		// operators, or has a shorter deadline, would never find room beside the other
		// suites. A lane that already has started releases reserves nothing, because they
		// may be stuck.
		if pacers.running && ofLane == 0 {
			reserved = append(reserved, pacers.fullRebuilders()...)
		}
	}
	return Head{}, false
}

// AtQuota returns, sorted, the publishers that have a lane whose head must wait because the
// usable part of their quota is full.
func (s State) AtQuota(v *policy.Version) (publishers []string) {
	fleet := s.fleet(v)
	for _, head := range s.Heads {
		suite, err := v.Suite(head.Suite)
		if err != nil {
			continue
		}
		publisher, err := v.Publisher(head.Publisher)
		if err != nil {
			continue
		}
		_, started := s.started(head.Lane)
		if started >= fleet.pacersOf(v, suite, head.Architecture).usableQuota(publisher.Quota) {
			publishers = append(publishers, head.Publisher)
		}
	}
	slices.Sort(publishers)
	return slices.Compact(publishers)
}

// started returns the number of started requests in lane, and in all lanes of its
// publisher.
func (s State) started(lane Lane) (ofLane, ofPublisher int) {
	for _, l := range s.Loads {
		if l.Publisher == lane.Publisher {
			ofPublisher += l.Started
		}
		if l.Lane == lane {
			ofLane += l.Started
		}
	}
	return ofLane, ofPublisher
}

// fleet holds the rebuilders that have sent a heartbeat, by name.
type fleet map[string]Rebuilder

// fleet returns the rebuilders of s. Their Owes includes the releases that are about to be
// opened and will invite them.
func (s State) fleet(v *policy.Version) fleet {
	f := fleet{}
	for _, r := range s.Rebuilders {
		f[r.Name] = r
	}
	for _, l := range s.Loads {
		suite, err := v.Suite(l.Suite)
		if err != nil {
			continue
		}
		for _, invited := range v.Invited(suite, l.Architecture) {
			if r, seen := f[invited.Key.Name()]; seen {
				r.Owes += l.Starting
				f[r.Name] = r
			}
		}
	}
	return f
}

// availability classifies a rebuilder by how soon it can be expected to build.
type availability int

const (
	running availability = iota
	scheduled
	offline
)

// member is an invited rebuilder.
type member struct {
	name    string
	hasRoom bool
}

// pacers holds the rebuilders whose capacity determines how fast a suite's releases are
// opened, grouped by operator.
type pacers struct {
	operators map[string][]member
	running   bool // the running rebuilders alone reach the threshold
}

// pacersOf selects the pacers among the rebuilders that suite invites for architecture. It
// starts with the running rebuilders. If their operators are fewer than the threshold, it
// adds the scheduled rebuilders, and then, if necessary, the offline ones.
func (f fleet) pacersOf(v *policy.Version, suite *policy.Suite, architecture string) pacers {
	perSlot := min(max(int(suite.Deadline.Duration()/timePerBuild), leastPerSlot), mostPerSlot)
	p := pacers{operators: map[string][]member{}}
	for _, wanted := range []availability{running, scheduled, offline} {
		for _, invited := range v.Invited(suite, architecture) {
			name := invited.Key.Name()
			if status, hasRoom := f.room(name, perSlot); status == wanted {
				p.operators[invited.Operator] = append(p.operators[invited.Operator], member{name, hasRoom})
			}
		}
		if len(p.operators) >= suite.Threshold {
			p.running = wanted == running
			break
		}
	}
	return p
}

// room returns the availability of the named rebuilder, and whether it can accept another
// release. A scheduled rebuilder always has room: how much it builds in one run is unknown,
// so only the quota limits its work. A rebuilder that has sent no heartbeat counts as
// scheduled.
func (f fleet) room(name string, perSlot int) (status availability, hasRoom bool) {
	r, seen := f[name]
	switch {
	case r.Slots > 0:
		return running, r.Owes < r.Slots*perSlot
	case r.Scheduled || !seen:
		return scheduled, true
	}
	return offline, r.Owes < max(r.LastSlots, 1)*perSlot
}

// usableQuota returns how many started requests a publisher with this quota may have before
// its requests for these rebuilders must wait.
func (p pacers) usableQuota(quota int) int {
	if p.running {
		return quota
	}
	// Scheduled or offline rebuilders may take a day, so leave a tenth of the quota for the
	// publisher's other releases.
	return quota - quota/10
}

// operatorsWithRoom counts the operators that can accept another release. It returns zero if
// any rebuilder of p is in reserved, so that this lane cannot overtake the lane that waits
// for that rebuilder.
func (p pacers) operatorsWithRoom(reserved []string) (n int) {
	for _, members := range p.operators {
		if slices.ContainsFunc(members, func(m member) bool { return slices.Contains(reserved, m.name) }) {
			return 0
		}
		if slices.ContainsFunc(members, func(m member) bool { return m.hasRoom }) {
			n++
		}
	}
	return n
}

func (p pacers) fullRebuilders() (names []string) {
	for _, members := range p.operators {
		for _, m := range members {
			if !m.hasRoom {
				names = append(names, m.name)
			}
		}
	}
	return names
}

// Request is a request that has no release: it is still waiting, or it ended before it was
// opened.
type Request struct {
	Digest                                          attest.Digest
	Suite, Source, Version, Architecture, Publisher string
	Part                                            string // "any" or "all" if it builds only that part of a Debian source
	Stored                                          attest.Time

	Waits, Withdrawn, Paused bool
	Ended                    string // why the request no longer waits
	// Position is the request's place, starting at 1, among the Length queued requests for
	// the architecture. Both are zero if the request has no place in the queue.
	Position, Length int
}

// State returns [bus.StateQueued], [bus.StateWithdrawn] or [bus.StateExpired].
func (r Request) State() bus.State {
	switch {
	case r.Withdrawn:
		return bus.StateWithdrawn
	case !r.Waits:
		return bus.StateExpired
	}
	return bus.StateQueued
}

// Reason returns a sentence that explains what the request is waiting for, or why it ended.
func (r Request) Reason() string {
	switch {
	case r.Withdrawn:
		return "withdrawn: " + r.Ended
	case !r.Waits:
		return "it was never opened: " + r.Ended
	case r.Paused:
		return PausedReason
	case r.Position == 0:
		return "it is being opened"
	}
	return fmt.Sprintf("position %d of %d in the queue for %s; it is opened when the rebuilders and the publisher's quota have room",
		r.Position, r.Length, r.Architecture)
}

// Code returns the code for [Request.Reason]. It is zero unless the request is paused.
func (r Request) Code() policy.ReasonCode {
	if r.State() == bus.StateQueued && r.Paused {
		return policy.ReasonCode{Kind: policy.ReasonPaused}
	}
	return policy.ReasonCode{}
}

// Filter selects requests that have no release. The zero Filter selects all waiting
// requests.
type Filter struct {
	Digest        attest.Digest // finds a request whether or not it has ended
	Ended         bool          // selects ended requests, newest first, instead of waiting ones
	Prefix        string        // prefix of the digest, in hexadecimal
	Suite, Source string
	Version       string
	// After continues a listing after this request. If that request is no longer in the
	// list, the listing starts at the beginning.
	After attest.Digest
}

// Summary describes the waiting requests of one architecture that are not paused.
type Summary struct {
	Architecture string
	Length       int
	Oldest       attest.Time
}
