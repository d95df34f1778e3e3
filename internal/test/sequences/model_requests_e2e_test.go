//go:build e2e

package sequences_test

import (
	"maps"
	"slices"
)

// This part of the model follows docs/design/queue.md, and "Confirmed builds" in docs/reference/policy.md.

// quota is how many releases may be built at the same time. It is small, so that requests often wait.
const quota = 2

// request is what a publisher submits.
type request struct {
	source    string
	version   int
	files     []file // the outputs of an honest build
	qualified bool   // the names have the spelling of the Git back-end's rules 2
	claim     claim
	urgent    bool
}

// claim says how the publisher's own build compares with an honest build.
type claim string

const (
	noClaim      claim = ""
	trueClaim    claim = "claiming its files"
	partialClaim claim = "claiming only its last file"
	falseClaim   claim = "claiming other content"
)

// release is a request with all its attempts.
type release struct {
	request
	attempt

	publisherKey key
	queued       bool // it was never opened
	expired      bool // the policy did not admit it any more
	signed       bool
	withdrawn    bool
	paused       bool

	// A rebuilder keeps the result of an honest build for the next attempt. These keys have voted for such a result.
	builtBy [operators]key

	// The backup had the release open, and only the signers knew of its withdrawal. The planner has rebuilders vote for it.
	isWithdrawnOnlyInLostLog bool
}

// isOpen reports whether the release may still be signed, at the latest after it is resumed.
func (r release) isOpen() bool { return !r.signed && !r.withdrawn && !r.expired }

func (r release) isPaused() bool { return r.paused && r.isOpen() }

func (r release) isQueued() bool { return r.queued && r.isOpen() }

func (r release) takesVotes() bool { return r.isOpen() && !r.queued && !r.paused }

func (r release) countsAgainstQuota() bool {
	return r.takesVotes() && r.count(agrees)+r.count(differs) < quorum
}

func (m *model) judgeRequest(q request) judgement {
	if m.lacksClaim(q) {
		return refusal("the suite requires a claim")
	}
	return judgement{}
}

func (m *model) lacksClaim(q request) bool { return m.confirmedBuilds && q.claim == noClaim }

func (m *model) admits(r release) bool {
	return r.publisherKey == m.publisherKey && !m.lacksClaim(r.request)
}

func (m *model) contradictsClaim(q request) bool {
	hasUnclaimedFile := q.claim == partialClaim && len(q.files) > 1
	return q.claim == falseClaim || m.confirmedBuilds && hasUnclaimedFile
}

func (m *model) submit(s step, result verdict) {
	if result != refuse {
		m.releases[s.release] = release{request: s.request, publisherKey: m.publisherKey, queued: !s.request.urgent}
	}
}

// submitAgain requeues a request that expired in the queue, with the publisher's current
// key.
func (m *model) submitAgain(number int) {
	r := m.releases[number]
	r.expired = false
	r.publisherKey = m.publisherKey
	m.releases[number] = r
}

// admitReleases ends the releases that the policy no longer admits. Then it opens queued requests
// in their order, for as long as the quota has room.
func (m *model) admitReleases() {
	m.changeReleases(func(r *release) {
		if r.takesVotes() && !m.admits(*r) {
			r.expired = true
		}
	})
	for _, number := range m.releasesThat(release.isQueued) {
		r := m.releases[number]
		if r.paused || !m.hasRoom() {
			continue
		}
		if m.admits(r) {
			r.queued = false
		} else {
			r.expired = true
		}
		m.releases[number] = r
	}
}

func (m *model) hasRoom() bool { return len(m.releasesThat(release.countsAgainstQuota)) < quota }

// withdrawRelease also withdraws the files, if the release has a decision about them.
func (m *model) withdrawRelease(number int) {
	r := m.releases[number]
	r.withdrawn = true
	m.releases[number] = r
	if !r.signed {
		return
	}
	for _, f := range r.files {
		m.files[f] = withdrawn
	}
}

func (m *model) changeReleases(change func(*release)) {
	for number, r := range m.releases {
		change(&r)
		m.releases[number] = r
	}
}

// releasesThat returns the numbers of the releases for which holds is true, in the order of
// their submission.
func (m *model) releasesThat(holds func(release) bool) []int {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.releases)), func(number int) bool { return !holds(m.releases[number]) })
}

func (m *model) anyRelease(holds func(release) bool) bool { return len(m.releasesThat(holds)) > 0 }
