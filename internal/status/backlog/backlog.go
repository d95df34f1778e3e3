// Package backlog has the rules of the queue of release requests: which request is opened next,
// and when. It reads nothing itself. The coordinator's store gives it a [State].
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
	// PerQuota is how many requests of a publisher may be queued for each release of its quota.
	PerQuota = 100
	// MaxUrgent is how many requests a publisher may mark as urgent within UrgentPeriod.
	MaxUrgent = 32
	// UrgentPeriod is how long an urgent request counts against MaxUrgent.
	UrgentPeriod = 24 * time.Hour

	// Each slot of a rebuilder gets one open release for every timePerBuild of the suite's deadline,
	// within these bounds. With fewer, a slot would wait for the coordinator after each build. With
	// more, the next suite would wait long for its turn.
	timePerBuild = 12 * time.Hour
	leastPerSlot = 2
	mostPerSlot  = 4
)

// PausedReason is the reason of a queued request that a restore has paused. Released programs
// compare the whole sentence, so it must stay as it is.
const PausedReason = "after the restore it waits until an admin runs reprosign restore --resume on the coordinator"

// Lane holds the requests of one publisher for one suite and architecture.
type Lane struct {
	Suite, Architecture, Publisher string
}

// Head is the oldest request of a lane.
type Head struct {
	Lane

	Request attest.Digest
}

// Load counts the requests of a lane that have left the queue and still need builds. Releases that
// are held, or that enough operators have answered, are not among them.
type Load struct {
	Lane

	Started  int // they count against the quota
	Starting int // how many of Started a coordinator is about to open
}

// Rebuilder is what the heartbeats say of a rebuilder, and how much work it has.
type Rebuilder struct {
	Name      string
	Slots     int  // of its running agents
	LastSlots int  // of its largest agent, running or not
	Scheduled bool // it has an agent that runs on a schedule, or that does not report slots
	Owes      int  // open releases that it has not answered
}

// State is all that [State.Next] needs to know.
type State struct {
	Heads      []Head // in the order of their turns
	Loads      []Load
	Rebuilders []Rebuilder // those that have sent a heartbeat
}

// Next returns the request that leaves the queue now, if there is one. That may be a request that
// the policy no longer admits, so that the coordinator ends it.
func (s State) Next(v *policy.Version) (Head, bool) {
	fleet := s.fleet(v)
	var reserved []string // rebuilders that a lane waits for, whose turn has come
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
		// A suite that needs more operators, or has a shorter deadline, would never find room beside
		// the others. A lane that has releases of its own reserves nothing: they may be stuck.
		if pacers.running && ofLane == 0 {
			reserved = append(reserved, pacers.fullRebuilders()...)
		}
	}
	return Head{}, false
}

// AtQuota returns the publishers whose quota keeps a request in the queue.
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

// fleet has the rebuilders that have sent a heartbeat, by name.
type fleet map[string]Rebuilder

// fleet adds to the work of each rebuilder the releases that are about to be opened.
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

// availability says how soon a rebuilder can be expected to build.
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

// pacers has the rebuilders that set the pace of a suite, by operator.
type pacers struct {
	operators map[string][]member
	running   bool // all of them run
}

// pacersOf takes the running rebuilders. It adds the scheduled ones, and then those that are offline,
// only if the threshold needs them.
func (f fleet) pacersOf(v *policy.Version, suite *policy.Suite, architecture string) pacers {
	perSlot := min(max(int(suite.Deadline.Duration()/timePerBuild), leastPerSlot), mostPerSlot)
	c := pacers{operators: map[string][]member{}}
	for _, wanted := range []availability{running, scheduled, offline} {
		for _, invited := range v.Invited(suite, architecture) {
			name := invited.Key.Name()
			if is, hasRoom := f.room(name, perSlot); is == wanted {
				c.operators[invited.Operator] = append(c.operators[invited.Operator], member{name, hasRoom})
			}
		}
		if len(c.operators) >= suite.Threshold {
			c.running = wanted == running
			break
		}
	}
	return c
}

// room reports whether a rebuilder can take another release. Nobody knows how much a scheduled
// rebuilder builds in one run, so only the quota limits its work.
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

// usableQuota is the part of a publisher's quota that releases for this crew may fill.
func (c pacers) usableQuota(quota int) int {
	if c.running {
		return quota
	}
	return quota - quota/10 // these releases may wait for a day, and the publisher's others need room
}

// operatorsWithRoom counts the operators that can take another release. It is zero if the release would
// give work to a reserved rebuilder.
func (c pacers) operatorsWithRoom(reserved []string) (n int) {
	for _, members := range c.operators {
		if slices.ContainsFunc(members, func(m member) bool { return slices.Contains(reserved, m.name) }) {
			return 0
		}
		if slices.ContainsFunc(members, func(m member) bool { return m.hasRoom }) {
			n++
		}
	}
	return n
}

func (c pacers) fullRebuilders() (names []string) {
	for _, members := range c.operators {
		for _, m := range members {
			if !m.hasRoom {
				names = append(names, m.name)
			}
		}
	}
	return names
}

// Request is a request that has no release: it waits, or it has ended without one.
type Request struct {
	Digest                                          attest.Digest
	Suite, Source, Version, Architecture, Publisher string
	Part                                            string // any or all, if it builds only these packages of a Debian source
	Stored                                          attest.Time

	Waits, Withdrawn, Paused bool
	Ended                    string // why it no longer waits
	// Position counts from 1 among the Length queued requests for the architecture. It is zero
	// once the request has left the queue.
	Position, Length int
}

// State is queued, withdrawn or expired.
func (r Request) State() string {
	switch {
	case r.Withdrawn:
		return "withdrawn"
	case !r.Waits:
		return "expired"
	}
	return bus.StateQueued
}

// Reason says in one sentence what the request waits for, or why it has ended.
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

// Code is the code of [Request.Reason]. It is zero unless the request is paused.
func (r Request) Code() policy.ReasonCode {
	if r.State() == bus.StateQueued && r.Paused {
		return policy.ReasonCode{Kind: policy.ReasonPaused}
	}
	return policy.ReasonCode{}
}

// Filter selects requests that have no release. Empty fields select all.
type Filter struct {
	Digest        attest.Digest // finds a request whether or not it has ended
	Ended         bool          // the requests that have ended, newest first, and not those that wait
	Prefix        string        // of the digest, in hexadecimal
	Suite, Source string
	Version       string
	// After continues a list behind this request. If that has left the queue, so have those before it.
	After attest.Digest
}

// Summary describes the queue of one architecture.
type Summary struct {
	Architecture string
	Length       int
	Oldest       attest.Time
}
