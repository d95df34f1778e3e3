package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/archive"
	"github.com/reprosign/reprosign/internal/bus"
)

// tries requests published Debian packages in another way after a conflict. Each try claims the
// published files, so none can lead to a signature on other bytes.
type tries struct {
	*app

	conn *bus.Conn
	apt  *archive.Apt
	key  attest.SigningKey
	like attest.Request // what requests say besides the source
}

// after submits the try that follows a release. It returns [archive.ErrLastTry] if none does.
func (t tries) after(ctx context.Context, release *bus.ReleaseStatus, last archive.Try) (submitted, error) {
	if release.State != "conflict" || last.Name == "" || t.apt == nil {
		return submitted{}, archive.ErrLastTry
	}
	reply, err := t.conn.Status(ctx, bus.StatusRequest{Release: release.Release, Differences: true})
	if err != nil {
		return submitted{}, err
	}
	if !worthAnotherTry(reply.Differences) {
		return submitted{}, archive.ErrLastTry
	}
	plan, err := t.apt.Next(ctx, last)
	if err != nil {
		return submitted{}, err
	}
	t.warn("%s %s, build %s: release %s did not give the published files; trying %s", last.Name, last.Version, last.Packages, release.Release.Short(), plan.Try.Way)
	wanted, err := wantedOf(ctx, t.key, t.apt, t.like, []archive.Plan{*plan})
	if err != nil {
		return submitted{}, err
	}
	return t.submitOne(ctx, t.conn, t.key, wanted[0])
}

// worthAnotherTry reports whether builds failed, or gave other files than the published ones. If
// rebuilders got different files, a person must look at it, and another try would hide that.
func worthAnotherTry(d *bus.Differences) bool {
	if d == nil || slices.ContainsFunc(d.Files, disputed) {
		return false
	}
	return len(d.Files) > 0 || slices.ContainsFunc(d.Builds, func(b bus.BuildOf) bool { return b.Outcome == attest.BuildFailed })
}

// disputed reports whether the rebuilders got several results for a file. Not getting it is one.
func disputed(f bus.DifferingFile) bool {
	results := min(len(f.Absent), 1)
	for _, v := range f.Versions {
		results += min(len(v.Rebuilders), 1)
	}
	return results > 1
}

// exhaust waits for releases, and replaces each by its next try until it has none. It takes the
// time that it waited from w.timeout. How the releases stand then is for the caller to report.
func (t tries) exhaust(ctx context.Context, w *waiting, all []submitted) error {
	end := time.Now().Add(w.timeout)
	deadline, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	t.conn.RepeatUntil(end)
	shown := t.newProgress(0)
	for i := range all {
		for all[i].try.Name != "" {
			t.hint("waiting for the builds of release %v; if this is interrupted, run the command again", all[i].reply.Release)
			f := follower{app: t.app, conn: t.conn, waiting: *w, target: all[i].target(), shown: shown}
			err := f.settle(ctx, deadline)
			shown.clear()
			if err != nil {
				break
			}
			next, err := t.after(ctx, f.last, all[i].try)
			if errors.Is(err, archive.ErrLastTry) {
				break
			}
			if err != nil {
				return submitFailed(fmt.Errorf("after the conflict of release %v: %w", f.last.Release, err))
			}
			all[i] = next
		}
	}
	w.timeout = max(0, time.Until(end))
	return nil
}
