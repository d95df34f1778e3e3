package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
)

// viewReported is one of the views that the coordinator reports for each rebuilder, such as
// "pending", "agrees" or "differs". It means that the rebuilder has voted, but that the
// coordinator does not yet show whether the vote agrees with the others.
const viewReported = "reported"

const (
	// releaseTimeout bounds one release on a slow machine.
	releaseTimeout = 10 * time.Minute
	// lateTimeout limits the wait for votes that the release no longer needs, but that the
	// demo wants to show.
	lateTimeout  = 2 * time.Minute
	pollInterval = 200 * time.Millisecond
)

// releaseAll takes the releases through the signing cycle, one after the other.
func (d *demo) releaseAll(ctx context.Context) error {
	for i, r := range d.releases {
		d.screen.section(fmt.Sprintf("Release %d of %d: %s", i+1, len(d.releases), r.title()))
		d.screen.explain("%s", r.story)
		err := d.release(ctx, r)
		// A release that cannot be built here is skipped, except for the irreproducible
		// release stampedName, because the demo's simulated attacks need its votes.
		if _, ok := errors.AsType[unavailableError](err); ok && ctx.Err() == nil && r.name != stampedName {
			what := r.title()
			if r.name == debianName {
				what += " and apt install"
			}
			d.skip(what, err)
		} else if err != nil {
			return fmt.Errorf("release %s: %w", r.title(), err)
		}
	}
	if d.signed == nil {
		return errors.New("no release was signed; the lines above say why")
	}
	return nil
}

// release submits r, waits for its final state, and adds it to the summary. If r was
// signed, it also fetches and verifies the files. An unexpected final state is recorded as
// a failed check, not returned as an error.
func (d *demo) release(ctx context.Context, r *release) error {
	if err := d.submit(ctx, r); err != nil {
		return err
	}
	status, err := d.watch(ctx, r)
	if err != nil {
		return err
	}
	entry := releaseSummary{
		Name: r.name, Suite: r.suite, Version: r.version, Release: r.id.String(), State: status.State, Reason: status.Reason,
		Votes: map[string]string{}, Artifacts: []artifactSummary{},
	}
	for _, v := range status.Votes {
		entry.Votes[v.Rebuilder] = v.View
	}
	if status.State == bus.StateSigned {
		if err := d.collect(ctx, r, status, &entry); err != nil {
			return err
		}
		d.signed = cmp.Or(d.signed, r)
	}
	if r.compared && status.State == bus.StateConflict && d.builtTheSame(r) {
		// The rebuilders agree with each other, but not with Debian's file. That is no
		// fault: Debian does not build a package again when its tools are updated.
		d.skip("apt install", errors.New("these build tools give another file than Debian published, so nothing is signed"))
	} else {
		d.expect(status.State == r.wantState, "%s ended as %s: %s", r.title(), status.State, status.Reason)
	}
	d.summary.Releases = append(d.summary.Releases, entry)
	return nil
}

// submit requests the release r by running reprosign submit as the publisher, and sets
// r.id.
func (d *demo) submit(ctx context.Context, r *release) error {
	d.screen.live("getting the source")
	source, err := r.source(ctx, r)
	if err != nil {
		return err
	}
	d.screen.live("submitting the release")
	args := append(d.publisherArgs("submit", "--suite", r.suite, "--arch", d.architecture, "-o", "json"), source...)
	out, err := d.reprosign(ctx, args...)
	if err != nil {
		return err
	}
	var answer struct {
		Release attest.Digest `json:"release"`
	}
	if err := json.Unmarshal([]byte(out), &answer); err != nil {
		return fmt.Errorf("reading the output of submit: %w", err)
	}
	r.id = answer.Release
	d.screen.event(publisherName, "signed a release request; the coordinator opened release %s", r.id.Short())
	return nil
}

func (d *demo) publisherArgs(command ...string) []string {
	return append(command, "--config", d.workspace.settingsPath(publisherName))
}

// watch polls the release r and prints its progress, and returns its final status. It also
// waits, for up to lateTimeout, for rebuilders whose votes are no longer needed. It
// returns an [unavailableError] if faults of the rebuilders' machines prevent a quorum.
func (d *demo) watch(ctx context.Context, r *release) (*bus.ReleaseStatus, error) {
	defer d.screen.clearLive()
	ctx, cancel := context.WithTimeoutCause(ctx, releaseTimeout,
		fmt.Errorf("timeout after %v; the logs in %s show what each process is waiting for", releaseTimeout, d.workspace.resultPath(logsDir)))
	defer cancel()
	lastViews := map[string]string{}
	var printedState bus.State
	var finalSince time.Time
	for {
		reply, err := d.publisher.Status(ctx, bus.StatusRequest{Release: r.id})
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		// If the coordinator is unavailable, poll again.
		if err != nil && bus.KindOf(err) != bus.KindUnavailable {
			return nil, err
		}
		if status := reply.Release; status != nil {
			waiting := d.printVotes(r, status, lastViews)
			if name := blockingRebuilder(status); name != "" {
				return nil, unavailableError(name + " could not build it (" + d.whyNotBuilt(name, r) + ")")
			}
			if status.State != printedState {
				d.printStates(r, printedState, status)
				printedState = status.State
			}
			if status.Final && finalSince.IsZero() {
				finalSince = time.Now()
			}
			if status.Final && (len(waiting) == 0 || time.Since(finalSince) > lateTimeout) {
				return status, nil
			}
			d.screen.live("%s", progressLine(status, waiting))
		}
		if retry.Sleep(ctx, pollInterval) != nil {
			return nil, context.Cause(ctx)
		}
	}
}

// blockingRebuilder returns a rebuilder that reports a fault of its machine, if too few
// others remain for a quorum, and otherwise "". Such rebuilders would retry until the
// release's deadline.
func blockingRebuilder(status *bus.ReleaseStatus) string {
	var faulty []string
	for _, v := range status.Votes {
		if v.View == string(policy.ViewInfraError) {
			faulty = append(faulty, v.Rebuilder)
		}
	}
	if faulty == nil || len(status.Votes)-len(faulty) >= threshold {
		return ""
	}
	return faulty[0]
}

// progressLine returns the text for the screen's live line: the release's state and what it
// is waiting for.
func progressLine(status *bus.ReleaseStatus, waiting []string) string {
	switch {
	case len(waiting) > 0:
		return string(status.State) + ", waiting for " + strings.Join(waiting, ", ")
	case status.Reason != "":
		return string(status.State) + ": " + status.Reason
	}
	return string(status.State)
}

// printVotes prints an event for each rebuilder that has a new result, and records the
// views in lastViews. It returns the rebuilders whose results are still outstanding.
func (d *demo) printVotes(r *release, status *bus.ReleaseStatus, lastViews map[string]string) (waiting []string) {
	for _, v := range status.Votes {
		// A vote that arrives after the release is final is compared with the others a
		// moment later. Until then its view is viewReported, so wait for the result
		// instead of printing that view.
		isCurrent := v.View != viewReported || !status.Final
		if v.View == string(policy.ViewPending) || !isCurrent {
			waiting = append(waiting, v.Rebuilder)
		}
		if lastViews[v.Rebuilder] == v.View || !isCurrent {
			continue
		}
		lastViews[v.Rebuilder] = v.View
		switch v.View {
		case string(policy.ViewPending):
		case string(policy.ViewAgrees):
			d.screen.good(v.Rebuilder, "agrees")
		case string(policy.ViewDiffers):
			d.screen.notable(v.Rebuilder, "differs")
		case viewReported:
			d.screen.event(v.Rebuilder, "has built it and voted: it signed the hashes, which stay secret until the decision")
		default:
			d.screen.notable(v.Rebuilder, "%s (%s)", v.View, d.whyNotBuilt(v.Rebuilder, r))
		}
	}
	return waiting
}

// signingStates are the states that every signed release passes through, in order. Polling
// may miss some.
var signingStates = []bus.State{bus.StateBuilding, bus.StateAgreed, bus.StateLogged, bus.StateSigned}

// printStates prints what happened since the release was seen in state before.
func (d *demo) printStates(r *release, before bus.State, status *bus.ReleaseStatus) {
	reached := slices.Index(signingStates, status.State)
	if reached < 0 {
		d.screen.notable("verdict", "%s: %s", status.State, status.Reason)
		return
	}
	// slices.Index returns -1 if before is empty, so the first call starts at "building".
	for _, state := range signingStates[slices.Index(signingStates, before)+1 : reached+1] {
		switch state {
		case bus.StateBuilding:
			d.screen.event("rebuilders", "check the request against their own copy of the policy, and build")
		case bus.StateAgreed:
			d.screen.event(signerName, "checked every vote and signed its decision")
		case bus.StateLogged:
			d.screen.event("log", "contains the decision, which is now public; only now may the HSM sign")
		case bus.StateSigned:
			r.signedAfter = d.screen.elapsed()
			d.screen.good("HSM", "signed %s", words.Count(len(status.Artifacts), "file"))
		default: // The other states are not in signingStates.
		}
	}
}
