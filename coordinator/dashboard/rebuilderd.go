package dashboard

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/rebuilderd"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// queueFresh is how long the list of jobs for rebuilderd's API is cached. During a mass
// rebuild that list is long.
const queueFresh = 5 * time.Second

// withRebuilderd serves the paths of the API of rebuilderd, Arch Linux's rebuild server, so
// that its clients work with the dashboard. It passes all other requests to next. These
// paths have their own mux, because some of their patterns would conflict with the
// dashboard's.
func (b *Board) withRebuilderd(next http.Handler) http.Handler {
	mux := http.NewServeMux()
	b.rebuilderd.Routes(func(pattern string, h rebuilderd.Handler) { b.serve(mux, pattern, asJSON, h) })
	// rebuilderd's clients read the queue with POST, which Board.serve would refuse.
	mux.HandleFunc("POST "+rebuilderd.V0+"queue/list", func(w http.ResponseWriter, r *http.Request) {
		queue, err := b.rebuilderd.QueueV0(w, r)
		if err == nil {
			err = asJSON(w, r, queue)
		}
		if err != nil {
			b.fail(w, r, err)
		}
	})
	mux.HandleFunc(rebuilderd.V0, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			http.Error(w, "This service is read-only.", http.StatusNotImplemented)
			return
		}
		b.fail(w, r, rebuilderd.ErrNotFound)
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, pattern := mux.Handler(r); pattern != "" {
			mux.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// rebuilderdSource implements [rebuilderd.Source] with the caches of a board.
type rebuilderdSource struct {
	Reader

	board *Board
}

func (s rebuilderdSource) Policy(ctx context.Context) (*policy.Policy, error) {
	return s.board.policies.newest(ctx)
}

func (s rebuilderdSource) Insecure(ctx context.Context, policy attest.Digest) (bool, error) {
	return s.board.marks.insecure(ctx, policy)
}

func (s rebuilderdSource) Reproductions(ctx context.Context, releases []attest.Digest) (map[attest.Digest]pkgstatus.Compared, error) {
	return s.board.reader.Reproductions(ctx, releases)
}

// Rebuilders returns when each rebuilder of the newest policy last answered or sent a
// heartbeat, by name.
func (s rebuilderdSource) Rebuilders(ctx context.Context) (map[string]attest.Time, error) {
	o, err := s.board.overview(ctx)
	if errors.Is(err, coordinator.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	lastSeen := map[string]attest.Time{}
	for _, r := range o.rebuilders {
		if r.Status != StatusLeft {
			lastSeen[r.Name] = max(r.LastAnswer, r.Seen)
		}
	}
	return lastSeen, nil
}

func (s rebuilderdSource) Queue(ctx context.Context) ([]rebuilderd.Job, error) {
	queue, err := s.board.queueCache.get(ctx, func(ctx context.Context) (*[]rebuilderd.Job, error) {
		newest, err := s.Policy(ctx)
		if errors.Is(err, coordinator.ErrNotFound) {
			return new([]rebuilderd.Job), nil
		}
		if err != nil {
			return nil, err
		}
		open, err := s.OpenReleases(ctx)
		return new(rebuilderd.Jobs(newest, open)), err
	})
	if err != nil {
		return nil, err
	}
	return *queue, nil
}

// Log returns a plain-text summary of the release. It stands in for the single build log
// that rebuilderd's clients expect.
func (s rebuilderdSource) Log(ctx context.Context, release attest.Digest, insecure bool) ([]byte, error) {
	v, err := s.View(ctx, release)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s %s for %s, suite %s\n%s: %s\n\n", v.Source, v.Version, v.Architecture, v.Suite, headOf(v)+markOf(insecure), sentenceOf(v))
	b.WriteString("Several rebuilders built this release, each with a log of its own:\n")
	for _, vote := range v.Votes {
		fmt.Fprintf(&b, "  %s (%s): %s\n", vote.Rebuilder, vote.Operator, lookOfView(vote.View).Word)
	}
	fmt.Fprintf(&b, "\nThe page /releases/%v of this host has the details.\n", v.Release)
	return b.Bytes(), nil
}
