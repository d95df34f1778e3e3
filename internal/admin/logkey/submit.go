package logkey

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
)

// submit sends the coordinator the policy s.next, which changes the log's key, unless it is
// already in force. A release that was decided under the old key is never signed under the
// new one, so submit first calls awaitSigned. After a successful return, s.last is the
// newest known checkpoint under the old key. A dry run stops before the submission. The
// context deadline ends the waiting, but unlike ctx it does not cancel requests.
func (s *change) submit(ctx, deadline context.Context) error {
	conn, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	submitted, err := s.isSubmitted(ctx, conn)
	if err != nil {
		return err
	}
	done := fmt.Sprintf("policy %d is submitted", s.next.Serial)
	// An earlier call, or somebody else, has submitted the policy. Only s.last is still needed.
	if submitted {
		s.progress = done
		s.report(Done, "policy %d is in force already", s.next.Serial)
		return s.recoverLast(ctx)
	}
	s.report(Done, "%s", policyedit.DescribeSubmission(s.next, conn.Identity().Name))
	if s.last, err = s.lastCheckpoint(ctx); err != nil {
		return err
	}
	if err := s.awaitSigned(ctx, deadline); err != nil || s.DryRun {
		return err
	}
	// The log may have grown during the wait for signatures, so update s.last, unless it
	// comes from the files or witnesses in s.LastSeen.
	if len(s.LastSeen) == 0 {
		newest, err := s.lastCheckpoint(ctx)
		if err != nil {
			return err
		}
		if err := s.advanceLast(ctx, newest); err != nil {
			return err
		}
	}
	// Store the checkpoint before sending the policy, because afterwards the log may no
	// longer serve it.
	if err := s.write(file{fileLast, s.last}); err != nil {
		return err
	}
	s.progress = fmt.Sprintf("policy %d was sent, and may be in force", s.next.Serial)
	if _, err := conn.SubmitPolicy(ctx, conn.Identity().Name, s.next.Envelope); err != nil {
		return failure.Advise(err, "run the command again to find out whether policy %d was accepted", s.next.Serial)
	}
	s.progress = done
	s.report(Done, "policy %d is accepted", s.next.Serial)
	return nil
}

// isSubmitted reports whether s.next is in force. It returns an error if a different policy
// has superseded s.before.
func (s *change) isSubmitted(ctx context.Context, conn *bus.Conn) (bool, error) {
	reply, err := conn.Policies(ctx, bus.PolicyRequest{After: s.before.Serial})
	if err != nil || len(reply.Policies) == 0 {
		return false, err
	}
	newest := reply.Policies[len(reply.Policies)-1]
	if newest.Digest() == s.next.Envelope.Digest() {
		return true, nil
	}
	head, err := policy.ReadHead(newest.Payload)
	if err != nil {
		return false, err
	}
	return false, failure.Advise(fmt.Errorf("policy %d is superseded: policy %d is in force", s.before.Serial, head.Serial),
		"start again from that policy, with log rotate or log end")
}

// lastCheckpoint returns the newest checkpoint under the policy s.before. It reads it from
// the log, unless s.LastSeen names files or witnesses. In that case it reads those, and
// also sets s.seen.
func (s *change) lastCheckpoint(ctx context.Context) ([]byte, error) {
	if len(s.LastSeen) == 0 {
		return s.checkpoint(ctx, s.before)
	}
	served, _ := s.Checkpoint(ctx) // may carry the signature of a witness that has moved on since
	note, all, err := readLastSeen(ctx, s.before, s.LastSeen, served)
	s.seen = all
	return note, err
}

// recoverLast sets s.last and s.seen when the next policy is already in force. It reads the
// sources in LastSeen or, without any, the checkpoint that an interrupted call wrote to
// s.Dir.
func (s *change) recoverLast(ctx context.Context) error {
	from := s.LastSeen
	if len(from) == 0 {
		from = []string{filepath.Join(s.Dir, fileLast)}
	}
	written, _ := os.ReadFile(filepath.Join(s.Dir, fileLast)) // may carry signatures that the sources lack
	var err error
	s.last, s.seen, err = readLastSeen(ctx, s.before, from, written)
	if errors.Is(err, fs.ErrNotExist) {
		return failure.Advise(err,
			"pass the same --dir as when the policy was submitted, or use --last to name a file or witness with the last checkpoint of the old key")
	}
	return err
}

// awaitSigned returns nil when no release would be lost by a change of the key. While there
// are such releases, it polls if Wait is set, and fails otherwise. With AtOnce it returns
// without checking.
func (s *change) awaitSigned(ctx, deadline context.Context) error {
	if s.AtOnce {
		s.report(Lost, "releases that are agreed or logged must be built again")
		return nil
	}
	chain, err := s.Chain(ctx, s.before.Envelope)
	if err != nil {
		return err
	}
	for reported := false; ; reported = true {
		unsigned, err := s.unsigned(ctx, chain)
		if err != nil {
			return err
		}
		if len(unsigned) == 0 {
			s.report(Done, "no release is waiting for its signature")
			return nil
		}
		if !reported {
			for _, r := range unsigned {
				s.report(Lost, "%v", r)
			}
		}
		releases := "1 release is"
		if len(unsigned) > 1 {
			releases = fmt.Sprintf("%d releases are", len(unsigned))
		}
		unsignedErr := fmt.Errorf("%s agreed or logged but not signed, and could not be signed after the change", releases)
		if !s.Wait {
			return failure.Advise(unsignedErr, "ask publishers to submit nothing, and use --wait; if the log's key was stolen, use --at-once")
		}
		s.report(Waiting, "waiting for signatures: %v", unsigned[0])
		if err := s.pause(deadline, unsignedErr); err != nil {
			return err
		}
	}
}

// ChangedBy reports whether next has a different log key than the policy in force. Such a
// policy must be submitted only by [Switch], because decided releases could be lost.
func ChangedBy(ctx context.Context, conn *bus.Conn, next policy.Policy) (bool, error) {
	var known []*attest.Envelope
	// Request the policies after serial next.Serial-2, because the policy in force usually
	// has the serial next.Serial-1. If there are none, serials were skipped, so request all
	// policies.
	for _, after := range []uint64{max(next.Serial, 2) - 2, 0} {
		reply, err := conn.Policies(ctx, bus.PolicyRequest{After: after})
		if err != nil {
			return false, err
		}
		known = reply.Policies
		if len(known) > 0 {
			break
		}
	}
	if len(known) == 0 {
		return false, nil
	}
	newest, err := policy.Parse(known[len(known)-1].Payload)
	return err == nil && newest.Log.Key.Fingerprint() != next.Log.Key.Fingerprint(), err
}
