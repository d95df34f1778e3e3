package logkey

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
)

// finish is the last step of a change of the log's key, from the policy s.before to s.next.
// It waits for the first checkpoint under s.next, checks that it continues s.last, the last
// checkpoint under the old key, and writes the record of the change to s.Dir. deadline ends
// the waiting, but does not cancel requests.
func (s *change) finish(ctx, deadline context.Context) error {
	first, err := s.awaitFirst(ctx, deadline)
	if err != nil {
		return err
	}
	r, err := s.compare(ctx, first)
	if err != nil {
		return err
	}
	cosigners := ""
	if r.FirstBy != "" {
		cosigners = ", and cosigned by " + r.FirstBy
	}
	s.report(Done, "the checkpoint of %d entries is signed with the key of %s%s", r.First.Size, s.next.Log.Key, cosigners)
	if r.Continues {
		s.report(Done, "it continues the last checkpoint under the old key, of %d entries", r.Last.Size)
	}
	if err := s.writeRecord(r); err != nil {
		return err
	}
	s.reportLost(ctx)
	if !r.Continues {
		return failure.Advise(failure.Newf(failure.Unverified, "the log of %d entries does not continue the last checkpoint under the old key, of %d entries", r.First.Size, r.Last.Size),
			"if the database was lost, publish %s, which records that; otherwise stop and find out what was changed", s.Dir)
	}
	return nil
}

// awaitFirst polls the log until it serves a checkpoint that is valid under the next
// policy, and returns that checkpoint. Until then the log may serve newer checkpoints under
// the old key. They replace s.last, unless the user has said in s.LastSeen where to get the
// last checkpoint.
func (s *change) awaitFirst(ctx, deadline context.Context) ([]byte, error) {
	for reported := false; ; reported = true {
		note, err := s.Checkpoint(ctx)
		var old translog.Checkpoint
		if err == nil {
			_, err = openUnder(s.next, note)
			if err == nil {
				return note, nil
			}
			old, _ = openUnder(s.before, note)
		}
		if ctx.Err() != nil {
			return nil, fmt.Errorf("waiting for the first checkpoint under policy %d: %w", s.next.Serial, ctx.Err())
		}
		// A non-empty origin means that the old key has signed the checkpoint.
		if old.Origin != "" && len(s.LastSeen) == 0 {
			// Only a split history is fatal. After any other error, s.last stays unchanged.
			if err := s.advanceLast(ctx, note); failure.StatusOf(err) == failure.Unverified {
				return nil, err
			}
		}
		if !reported {
			s.report(Todo, "waiting for a checkpoint with the new key at %s; coordinators need the key as next_log_key, and witnesses in logs", s.source)
		}
		s.report(Waiting, "waiting for the new key's checkpoint: %v", err)
		if err := s.pause(deadline, fmt.Errorf("waiting for the first checkpoint under policy %d: %w", s.next.Serial, err)); err != nil {
			return nil, err
		}
	}
}

// advanceLast replaces s.last with note, a signed checkpoint under the old key, unless note
// has fewer entries. If note does not continue s.last, the old key has signed two
// histories, perhaps because it was stolen. Then advanceLast writes both checkpoints to
// s.Dir as proof, and returns an error with the status [failure.Unverified].
func (s *change) advanceLast(ctx context.Context, note []byte) error {
	last, err := openUnder(s.before, s.last)
	if err != nil {
		return err
	}
	latest, err := openUnder(s.before, note)
	if err != nil || latest.Size < last.Size {
		return err
	}
	root, err := s.Tree(latest).Root(ctx, last.Size)
	if err != nil {
		return fmt.Errorf("checking that the log of %d entries continues the log of %d: %w", latest.Size, last.Size, err)
	}
	if root == last.Root {
		s.last = note
		return nil
	}
	if err := s.write(file{fileLast, s.last}, file{fileRival, note}); err != nil {
		return err
	}
	return failure.Advise(failure.Newf(failure.Unverified, "the old key signed two histories: the log of %d entries does not continue the log of %d", latest.Size, last.Size),
		"stop, and publish %s and %s: together they prove it", filepath.Join(s.Dir, fileLast), filepath.Join(s.Dir, fileRival))
}

// reportLost reports the releases whose decision was logged under the old key, and that are
// still unsigned. Such a decision is never signed under the new key.
func (s *change) reportLost(ctx context.Context) {
	chain, err := s.Chain(ctx, s.before.Envelope)
	var left []release
	if err == nil {
		left, err = s.unsigned(ctx, chain)
	}
	if err != nil {
		s.report(Lost, "listing unsigned releases failed: %v", err)
	}
	for _, r := range left {
		if r.Policy.Serial <= s.before.Serial && r.State == bus.StateLogged {
			s.report(Lost, "%v, and must be built again: the coordinator opens its next attempt", r)
		}
	}
}
