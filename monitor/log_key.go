package monitor

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// maxScan is roughly the maximum number of entries that one search for a policy reads, as
// after a change of the log's key. A monitor that runs regularly is not that far behind.
const maxScan = 1 << 16

// verifyCheckpoint parses note, a signed checkpoint, and verifies it with the log key in
// the newest policy of chain.
//
// A policy may change the log's key, and with it the log's name (the origin). From that
// policy's own entry on, checkpoints are signed with the new key. So if the known key
// fails, verifyCheckpoint searches up to about maxScan entries, starting at index from, for
// a policy whose log key did sign. The admins' signatures authenticate that policy, even
// though the tree is not verified yet.
func (l *Log) verifyCheckpoint(ctx context.Context, chain *policy.Chain, from int64, note []byte) (translog.Checkpoint, error) {
	c, signatureErr := openUnder(chain, note)
	if signatureErr == nil {
		return c, nil
	}
	unverified, err := translog.ReadForeign(note)
	if err != nil {
		return c, signatureErr
	}
	starts := []int64{from}
	if from > 0 && !slices.ContainsFunc(chain.Since(0), func(v *policy.Version) bool { return v.Log.Origin == unverified.Origin }) {
		// The origin is new, so the admins may have replaced the log, as after a restore
		// from a backup. If the new log has lost entries, its policy may be at an index
		// that was already read in the old log, so also search the entries before from.
		starts = append(starts, max(0, min(from, unverified.Size)-maxScan+translog.TileWidth))
	}
	for _, start := range starts {
		if start >= unverified.Size {
			continue
		}
		found := false
		if err := l.searchPolicies(ctx, chain.Newest(), unverified, start, func(later *policy.Chain) bool {
			c, err = openUnder(later, note)
			found = err == nil
			return found
		}); err != nil {
			return translog.Checkpoint{}, err
		}
		if found {
			return c, nil
		}
	}
	return translog.Checkpoint{}, signatureErr
}

// openUnder parses note, a signed checkpoint, and verifies it with the origin and log key
// in the newest policy of chain.
func openUnder(chain *policy.Chain, note []byte) (translog.Checkpoint, error) {
	log := chain.Newest().Log
	return translog.OpenForeign(note, log.Origin, log.Key)
}

// searchPolicies looks in the log for the policies that follow the policy newest. It scans
// up to about maxScan entries of the unverified checkpoint's tree, starting at index from.
// After each valid policy, it calls accept with the extended chain, and stops if accept
// returns true.
//
// It returns an error if the log is unreachable, ctx is canceled or a policy is unreadable.
// It skips invalid policies and missing bodies. A missing or damaged bundle or tile ends the
// search without an error.
func (l *Log) searchPolicies(ctx context.Context, newest *policy.Version, unverified translog.Checkpoint, from int64, accept func(*policy.Chain) bool) error {
	chain, tree := policy.ChainOf(newest), l.Tree(unverified)
	for n := from / translog.TileWidth; tree.Width(n) > 0 && n*translog.TileWidth < from+maxScan; n++ {
		leaves, err := tree.Leaves(ctx, n)
		if err != nil {
			return retryableOnly(err)
		}
		for i, leaf := range leaves {
			if n*translog.TileWidth+int64(i) < from {
				continue
			}
			next, err := l.policyOf(ctx, leaf)
			if err != nil {
				return retryableOnly(err)
			}
			if next == nil {
				continue
			}
			err = chain.Add(next)
			if errors.Is(err, policy.ErrUnreadable) {
				return err
			}
			if err == nil && accept(chain) {
				return nil
			}
		}
	}
	return nil
}

// retryableOnly returns err, with context, if it means that the search must be repeated
// later. Otherwise it returns nil.
func retryableOnly(err error) error {
	if errors.Is(err, ErrUnreachable) || errors.Is(err, context.Canceled) {
		return fmt.Errorf("searching for the policy that names the log's key: %w", err)
	}
	return nil
}

// policyOf returns the unverified policy that the entry with leaf records. It returns nil
// if the entry records none, or if a body is missing or malformed.
func (l *Log) policyOf(ctx context.Context, leaf []byte) (*attest.Envelope, error) {
	digest, err := translog.BodyOf(leaf)
	if err != nil {
		return nil, nil //nolint:nilerr // not a reprosign leaf, so not a policy
	}
	statement, err := l.optionalBody(ctx, digest)
	if err != nil || statement == nil || attest.PredicateType(statement.Payload) != attest.RecordType {
		return nil, err
	}
	record, err := attest.ParseRecord(statement.Payload)
	if err != nil || record.Kind != attest.RecordPolicy {
		return nil, nil //nolint:nilerr // the follower reports a malformed record
	}
	return l.optionalBody(ctx, record.Bodies[0])
}
