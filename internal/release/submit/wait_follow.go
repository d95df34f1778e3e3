package submit

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/publisher"
)

const (
	// pollUnknown is the maximum pause between two queries for a release that is not known
	// yet. The pause is jittered, so that many clients do not query at once.
	pollUnknown = 4 * time.Second
	// maxLongPoll is the maximum duration of a long poll. It bounds how late a changed
	// reason is shown, because a coordinator responds early only when the release has
	// reached the requested state or has ended.
	maxLongPoll = 3 * time.Second
	// usualBuild is how long a build counts as routine. After that, each new result of a
	// rebuilder is shown to the user.
	usualBuild = 15 * time.Minute
)

// Follow waits until the newest attempt at t's request has reached the state that the
// parameter until names (agreed, logged or signed) or has ended, and returns its status. An
// attempt is one of the releases that the coordinator opens for a request; if it expires,
// the next attempt may follow. Nothing is verified.
//
// Follow queries the coordinator at least once, even after deadline. At the deadline the
// error wraps [publisher.ErrPending], and also [query.ErrUnknown] if the release was never found.
// With an error, the status is the last one seen, or nil.
func (c *Client) Follow(ctx context.Context, t query.Target, until bus.State, deadline time.Time) (*bus.ReleaseStatus, error) {
	f := follower{client: c, target: t, until: until, deadline: deadline}
	return f.follow(ctx)
}

// follower holds the state of the wait for one target, in [Client.Follow] or [Client.Wait].
type follower struct {
	client       *Client
	target       query.Target
	until        bus.State
	deadline     time.Time
	withdrawHeld bool // withdraw the release if it is held because operators disagree

	// withWork adds the rebuilders' current work to each status request.
	withWork   bool
	last       *bus.ReleaseStatus
	announced  attest.Digest // the last attempt that was shown to the user
	stage      stage         // state of the release at the last [publisher.Waiting] event
	stageBegan time.Time
}

// stage is one state of one attempt.
type stage struct {
	release attest.Digest
	state   bus.State
}

func (f *follower) follow(ctx context.Context) (*bus.ReleaseStatus, error) {
	f.withWork = f.client.WatchWork && time.Now().Before(f.deadline)
	err := f.find(ctx)
	// Fetch the rebuilders' current work now, because the next response may take
	// maxLongPoll.
	if err == nil && f.withWork && !f.isSettled() {
		err = f.refresh(ctx, bus.StatusRequest{Request: f.last.Request})
	}
	for err == nil && !f.isSettled() {
		err = f.await(ctx)
	}
	f.notify(publisher.Event{Kind: publisher.Followed})
	return f.last, err
}

// find polls until the coordinator knows the target, and sets f.last to the status of the
// newest attempt.
func (f *follower) find(ctx context.Context) error {
	for {
		r, err := f.target.Find(ctx, f.client.Conn)
		if err == nil {
			f.last = r
			f.announced = r.Release
			if r.Newest != r.Release {
				return f.refresh(ctx, bus.StatusRequest{Request: r.Request})
			}
			return nil
		}
		if !errors.Is(err, query.ErrUnknown) {
			return err
		}
		left := time.Until(f.deadline)
		if left <= 0 {
			return publisher.Pendingf("%w", err)
		}
		f.notify(publisher.Event{Kind: publisher.Waiting, Text: "not known yet, or not decided"})
		if err := retry.Sleep(ctx, min(retry.Jitter(pollUnknown), left)); err != nil {
			return err
		}
	}
}

// await reports the current status, and then updates f.last with one long poll. It polls by
// request and not by release, so that it sees a new attempt as soon as there is one. After
// the deadline it returns [publisher.ErrPending].
func (f *follower) await(ctx context.Context) error {
	left := time.Until(f.deadline)
	if left <= 0 {
		release := f.target.Describe(f.last)
		err := publisher.Pendingf("%s is %s: %s", release.Title(), f.last.State, f.last.Reason)
		if release.LacksDownload() || release.State == bus.StateHeld { // Waiting longer may not help.
			return failure.Advise(err, "%s", release.Advice())
		}
		return err
	}
	if f.announced != f.last.Release {
		f.announceAttempt(ctx)
	}
	if f.withdrawHeld && f.last.State == bus.StateHeld {
		return f.endHeld(ctx)
	}
	text := strings.TrimSuffix(fmt.Sprintf("%s, attempt %d: %s", f.last.State, f.last.Attempt, f.last.Reason), ": ")
	f.notify(publisher.Event{Kind: publisher.Waiting, Text: text, Routine: f.isRoutine()})
	if c := f.client; c.Agents != nil {
		c.Agents.Warn(ctx, c.Conn, f.last, c.Progress.Warnf)
	}
	seconds := max(1, int(min(left, maxLongPoll)/time.Second))
	return f.refresh(ctx, bus.StatusRequest{Request: f.last.Request, WaitFor: f.until, WaitSeconds: seconds})
}

// isRoutine reports whether f.last is unsurprising, so that the user's log may omit it.
// That holds while a build that was already reported only waits for more results, and for
// the steps after the agreement, unless they take unusually long. It also updates f.stage.
func (f *follower) isRoutine() bool {
	current := stage{f.last.Release, f.last.State}
	isNew := current != f.stage
	if isNew {
		f.stage = current
		f.stageBegan = time.Now()
	}
	if bus.Reached(f.last.State, bus.StateAgreed) {
		return time.Since(f.stageBegan) < bus.UsualSigning
	}
	return !isNew && onlyLacksResults(f.last) && time.Since(f.stageBegan) < usualBuild
}

// onlyLacksResults reports whether s is being built, no build has failed, and fewer
// operators than the threshold have a result.
func onlyLacksResults(s *bus.ReleaseStatus) bool {
	hasResult := map[string]bool{}
	for _, vote := range s.Votes {
		if policy.View(vote.View) != policy.ViewPending {
			hasResult[vote.Operator] = true
		}
	}
	hasFailure := s.Code.Failure != ""
	return s.State == bus.StateBuilding && !hasFailure && len(hasResult) < s.Threshold
}

// endHeld withdraws the held release, and reads its status again. If the withdrawal fails, the wait goes on.
func (f *follower) endHeld(ctx context.Context) error {
	f.withdrawHeld = false
	if err := f.client.withdrawHeld(ctx, f.target.Request, f.last.Release); err != nil {
		f.client.Progress.Warnf("the held release could not be withdrawn, so who differs stays secret: %v", err)
	}
	return f.refresh(ctx, bus.StatusRequest{Request: f.last.Request})
}

// announceAttempt notifies the user that the release has a new id, because it has left the
// queue or a new attempt has begun.
func (f *follower) announceAttempt(ctx context.Context) {
	// A queued request has no release yet, and is known by the request's digest.
	if f.announced == f.last.Request {
		f.client.Progress.Notef("request %v has left the queue, and is release %v", f.announced, f.last.Release)
	} else {
		f.client.Progress.Notef("release %v %s; attempt %d is release %v", f.announced, f.describeEnding(ctx), f.last.Attempt, f.last.Release)
	}
	// If the target named the old id, make it name the new one.
	if f.target.Digest == f.announced {
		f.target = Submitted{Release: f.last.Release, Request: f.last.Request, Build: f.target.Build}.Target()
	}
	f.announced = f.last.Release
}

// describeEnding describes why the attempt f.announced has ended. If the lookup fails, it
// omits the reason.
func (f *follower) describeEnding(ctx context.Context) string {
	old, err := query.Submitted(f.announced, f.last.Request).Find(ctx, f.client.Conn)
	if err != nil || old.Reason == "" {
		return "has ended"
	}
	return "has ended: " + old.Reason
}

// refresh sends q, which must query the request of f.last, and stores the response in
// f.last.
func (f *follower) refresh(ctx context.Context, q bus.StatusRequest) error {
	q.Work = f.withWork
	reply, err := f.client.Conn.Status(ctx, q)
	if err != nil {
		return err
	}
	if reply.Release == nil || reply.Release.Request != f.last.Request {
		return errors.New("the coordinator returned the status of another request")
	}
	f.last = reply.Release
	return nil
}

// notify sends e with the release as it was last seen.
func (f *follower) notify(e publisher.Event) {
	if f.client.Progress == nil {
		return
	}
	e.Subject = f.target.Given
	if f.last != nil {
		e.Release = f.target.Describe(f.last)
	}
	f.client.Progress(e)
}

// isSettled reports whether the wait is over: the newest attempt has reached the state
// f.until or never will, or the release is signed.
func (f *follower) isSettled() bool {
	newest := f.last.Newest == f.last.Release
	return newest && (f.last.Final || bus.Reached(f.last.State, f.until)) || bus.Reached(f.last.State, bus.StateSigned)
}
