package rebuilder

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/durable"
)

// policiesDir is the directory in the [Spool] for the policies that the agent (the
// rebuilder's process) knows. Each is stored as <serial>.json, in the envelope that its
// admins signed.
//
// The agent starts from the pinned policy, which its operator has configured as trusted,
// and learns newer policies that the admins of their predecessors have signed.
const policiesDir = "policies"

// unreadableFile, in policiesDir, holds a policy that the admins signed and that this
// program, or an earlier version, could not read.
const unreadableFile = "unreadable.json"

// Recall adds to trust the policies that the agent learned before its restart, so that
// nobody can roll the agent back by withholding newer policies. trust must end with the
// pinned policy. Any policy of the stored chain may be pinned, but Recall returns an error
// if the pinned policy contradicts them.
//
// If the agent had received a policy that it still cannot read, the error wraps
// [policy.ErrUnreadable]. The caller must then not act under the older policies.
func (s *Spool) Recall(trust *policy.Chain) error {
	pinned := trust.Newest().Serial
	if err := RecallPolicies(s.dir, trust); err != nil {
		return err
	}
	if err := s.recallUnreadable(trust, pinned); err != nil {
		return err
	}
	return s.storeMissingPolicies(trust)
}

// RecallPolicies adds the policies of the spool in dir to trust, which must end with the
// pinned policy. It changes no file, and may be called while an agent uses the spool.
func RecallPolicies(dir string, trust *policy.Chain) error {
	s := &Spool{dir: dir}
	serials, err := s.policies()
	if err != nil {
		return err
	}
	pinned := trust.Newest().Serial
	for _, serial := range serials {
		path := s.policyPath(serial)
		data, err := os.ReadFile(path)
		if err != nil {
			return fmt.Errorf("reading policy %d, which the rebuilder learned earlier: %w", serial, err)
		}
		e, err := attest.ParseEnvelope(data)
		if err != nil {
			return fmt.Errorf("%s, which the rebuilder wrote, is damaged: %w; ask an admin for policy %d or a newer policy, pin that policy, and remove the file", path, err, serial)
		}
		if serial >= pinned {
			err = trust.Add(e)
		}
		// Add accepts neither a policy before the pinned one, nor one that lacks
		// signatures. A policy that lacks signatures may be stored because it was once
		// pinned itself. The agent has trusted both kinds before, so the weaker checks of
		// Adopt suffice.
		if serial < pinned || errors.Is(err, policy.ErrNotSigned) {
			_, err = trust.Adopt(e)
		}
		if err != nil {
			return fmt.Errorf("policy %d, which the rebuilder learned earlier, does not fit the pinned policy %d: %w; pin the newest trust.json of this installation, and remove %s only if the admins do not recognize it",
				serial, pinned, err, path)
		}
	}
	return nil
}

// tracePolicies adds to trust the missing predecessors of its policies, and stores them.
// It looks them up in candidates, which need not be trusted.
func (s *Spool) tracePolicies(trust *policy.Chain, candidates []*attest.Envelope) error {
	s.policyMu.Lock()
	defer s.policyMu.Unlock()
	if err := trust.Trace(policy.Among(candidates)); err != nil {
		return err
	}
	return s.storeMissingPolicies(trust)
}

// storeMissingPolicies stores the policies of trust that are not stored yet, so that an
// earlier policy can be pinned again later.
func (s *Spool) storeMissingPolicies(trust *policy.Chain) error {
	serials, err := s.policies()
	if err != nil {
		return err
	}
	known := trust.Since(0)
	for i, v := range known {
		position, stored := slices.BinarySearch(serials, v.Serial)
		if stored {
			continue
		}
		// Stop at a policy that is newer than all stored ones, if nothing links it to the
		// policy before it. It may be a policy of another installation that was pinned by
		// mistake.
		if position == len(serials) && i > 0 && !v.Succeeds(known[i-1]) {
			return nil
		}
		if err := s.storePolicy(v); err != nil {
			return err
		}
	}
	return nil
}

// isCompleteChain reports whether a chain has the predecessor of each of its policies.
func isCompleteChain(trust *policy.Chain) bool {
	return !slices.ContainsFunc(trust.Since(0), func(v *policy.Version) bool {
		_, known := trust.ByDigest(v.Previous)
		return !known && !v.Previous.IsZero()
	})
}

// recallUnreadable retries the policy in unreadableFile, if there is one, because the
// program may have been upgraded. pinned is the serial of the pinned policy.
//
// It adds the policy to trust and stores it, unless it is older than the pinned policy or
// lacks admin signatures. In all these cases it then removes the file. On an error, such
// as a policy that is still unreadable, it keeps the file.
func (s *Spool) recallUnreadable(trust *policy.Chain, pinned uint64) error {
	path := filepath.Join(s.dir, policiesDir, unreadableFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("reading the policy that the rebuilder could not read earlier: %w", err)
	}
	e, err := attest.ParseEnvelope(data)
	if err != nil {
		return fmt.Errorf("%s, which the rebuilder wrote, is damaged: %w; pin the newest policy and remove the file", path, err)
	}
	// Skip the policy only if its serial is readable, and is older than the pinned one.
	if head, err := policy.ReadHead(e.Payload); err != nil || head.Serial >= pinned {
		err := trust.Add(e)
		if errors.Is(err, policy.ErrNotSigned) {
			return os.Remove(path) // too few admins signed it, so it was never in force
		}
		if err != nil {
			return fmt.Errorf("policy in %s: %w", path, err)
		}
		if err := s.storePolicy(trust.Newest()); err != nil {
			return err
		}
	}
	return os.Remove(path)
}

// Learn verifies the policy e and adds it to trust. It stores a new policy durably first,
// before anything can be done under it.
//
// If the admins signed e but this program cannot read it, Learn stores it too, and returns
// [policy.ErrUnreadable]. The caller must then no longer act under the older policies.
func (s *Spool) Learn(trust *policy.Chain, e *attest.Envelope) error {
	s.policyMu.Lock()
	defer s.policyMu.Unlock()
	if err := trust.Check(e); errors.Is(err, policy.ErrUnreadable) {
		return errors.Join(err, s.writePolicy(unreadableFile, e))
	} else if err != nil {
		return err
	}
	p, err := policy.Parse(e.Payload)
	if err != nil {
		return err
	}
	if p.Serial > trust.Newest().Serial {
		if err := s.storePolicy(&policy.Version{Policy: p, Digest: e.Digest(), Envelope: e}); err != nil {
			return err
		}
	}
	return trust.Add(e)
}

func (s *Spool) storePolicy(v *policy.Version) error {
	return s.writePolicy(filepath.Base(s.policyPath(v.Serial)), v.Envelope)
}

// writePolicy durably stores e under the given file name in policiesDir.
func (s *Spool) writePolicy(name string, e *attest.Envelope) error {
	data, err := e.Encode()
	dir := filepath.Join(s.dir, policiesDir)
	if err == nil {
		err = makePrivate(dir)
	}
	if err == nil {
		err = durable.Replace(filepath.Join(dir, name), data, fileMode)
	}
	if err != nil {
		return fmt.Errorf("storing policy %s: %w", e.Digest().Short(), err)
	}
	return nil
}

func (s *Spool) policyPath(serial uint64) string {
	return filepath.Join(s.dir, policiesDir, strconv.FormatUint(serial, 10)+".json")
}

// policies returns the serials of the stored policies, in ascending order.
func (s *Spool) policies() ([]uint64, error) {
	entries, err := os.ReadDir(filepath.Join(s.dir, policiesDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("reading the policies that the rebuilder learned: %w", err)
	}
	var serials []uint64
	for _, e := range entries {
		number, ok := strings.CutSuffix(e.Name(), ".json")
		serial, err := strconv.ParseUint(number, 10, 64)
		if ok && err == nil { // skip unreadableFile, and temporary files that a crash left
			serials = append(serials, serial)
		}
	}
	slices.Sort(serials)
	return serials, nil
}
