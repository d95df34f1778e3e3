package search

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// MaxKeys is the maximum number of [ByKeys.Parties]. Each key adds signature verifications
// to a search.
const MaxKeys = 32

// ByKeys searches for the items (releases, approvals, indexes and so on) in which any of
// the given keys took part. After a key was stolen, admins use it to find what they must
// review or withdraw.
type ByKeys struct {
	// The search is for parties' keys, for the fingerprints of certificates and tag keys,
	// and for the commits of approved tags.
	Parties               []attest.VerifierKey
	Fingerprints, Commits []string

	// Policies looks up the policy under which an item was opened or decided.
	Policies Policies
	// Newest is the current policy. It declares the stolen keys, and applies to approvals
	// and indexes that are not decided yet.
	Newest *policy.Policy
}

// involvement describes how much an item depends on the searched keys.
type involvement int

const (
	// no key took part
	none      involvement = iota
	redundant             // a key took part, but enough others voted or approved
	required              // the item depends on a key, or may still depend on it
)

// Page examines up to [MaxMatches] items of a kind, starting after the position after, and
// returns those in which a key took part. If more items may follow, the result's Next is
// the position at which to continue.
func (k ByKeys) Page(ctx context.Context, x ItemIndex, kind bus.ItemKind, after []byte) (*bus.Items, error) {
	rows, err := x.ItemsAfter(ctx, kind, after, MaxMatches)
	if err != nil {
		return nil, err
	}
	found := &bus.Items{}
	if len(rows) == MaxMatches {
		found.Next = rows[len(rows)-1].Position
	}
	for i := range rows {
		r := &rows[i]
		level, err := k.involvementIn(ctx, r)
		if err != nil {
			return nil, fmt.Errorf("%s %s: %w", r.Kind, r.ID.Short(), err)
		}
		if level != none {
			// Holds tells the caller that the item remains valid without the searched keys.
			r.Holds = level == redundant
			found.List = append(found.List, r.Item)
		}
	}
	return found, nil
}

func (k ByKeys) involvementIn(ctx context.Context, r *ItemRow) (involvement, error) {
	if slices.ContainsFunc(r.Certificates, k.hasFingerprint) {
		return required, nil
	}
	switch r.Kind {
	case bus.ItemRelease:
		return k.inRelease(ctx, r)
	case bus.ItemApproval:
		return k.inApproval(ctx, r)
	case bus.ItemIndex:
		return k.inIndex(ctx, r)
	case bus.ItemFile:
		return none, nil // no key signs a single file; the index or exemption that admitted it is listed instead
	case bus.ItemExemption, bus.ItemLift, bus.ItemRollback, bus.ItemWithdrawal:
	}
	// The remaining kinds are statements that parties sign directly.
	return requiredIf(k.hasSigned(r.Statement)), nil
}

func (k ByKeys) inRelease(ctx context.Context, r *ItemRow) (involvement, error) {
	opening, err := attest.ParseOpening(r.Statement.Payload)
	if err != nil {
		return none, err
	}
	p, err := k.Policies(ctx, opening.Policy)
	if err != nil {
		return none, err
	}
	if k.hasKeyOf(p.PublisherKey, r.Publisher) || k.hasKeyOf(p.CoordinatorKey, opening.Coordinator) || k.mayHaveTagged(p, r) {
		return required, nil
	}
	// Without a decision, any vote may still turn out to be needed.
	if r.Decision == nil {
		voted := false
		for _, name := range r.Votes {
			voted = voted || k.hasKeyOf(p.RebuilderKey, name)
		}
		return requiredIf(voted || k.isToSign(p, r, policy.UseArtifacts)), nil
	}
	d, err := attest.ParseDecision(r.Decision.Payload)
	if err != nil {
		return none, err
	}
	if k.tookPartInDecision(p, d.Signer) {
		return required, nil
	}
	var voters []voter
	for _, statement := range d.Votes {
		if rebuilder, err := p.Rebuilder(r.Votes[statement]); err == nil {
			voters = append(voters, voter{rebuilder.Key, rebuilder.Operator})
		}
	}
	return k.amongVoters(voters, d.Threshold, *r.LogIndex), nil
}

func (k ByKeys) inApproval(ctx context.Context, r *ItemRow) (involvement, error) {
	if r.Decision == nil {
		return requiredIf(k.hasSigned(r.Statement) || k.isToSign(k.Newest, r, policy.UseApproved)), nil
	}
	d, err := attest.ParseApprovedDecision(r.Decision.Payload)
	if err != nil {
		return none, err
	}
	p, err := k.Policies(ctx, d.Policy)
	if err != nil {
		return none, err
	}
	if k.tookPartInDecision(p, d.Signer) || k.hasFingerprint(d.Certificate) {
		return required, nil
	}
	var voters []voter
	for _, key := range slices.Concat(p.Admins.Keys, p.Approvers) {
		if slices.Contains(d.Approvers, key.Name()) {
			voters = append(voters, voter{key, key.Name()})
		}
	}
	return k.amongVoters(voters, d.Threshold, *r.LogIndex), nil
}

func (k ByKeys) inIndex(ctx context.Context, r *ItemRow) (involvement, error) {
	p := k.Newest
	if r.Decision != nil {
		d, err := attest.ParseIndexDecision(r.Decision.Payload)
		if err != nil {
			return none, err
		}
		if p, err = k.Policies(ctx, d.Policy); err != nil {
			return none, err
		}
		if k.tookPartInDecision(p, d.Signer) {
			return required, nil
		}
	}
	// If the signing certificates are known, involvementIn has checked them. Otherwise
	// those that the policy assigns count.
	return requiredIf(k.hasKeyOf(p.PublisherKey, r.Publisher) || len(r.Certificates) == 0 && k.isToSign(p, r, policy.UseIndex)), nil
}

func requiredIf(condition bool) involvement {
	if condition {
		return required
	}
	return none
}

// voter is a rebuilder or an approver. Voters with the same operator count once.
type voter struct {
	key      attest.VerifierKey
	operator string
}

// amongVoters returns the involvement of the searched keys in the decision at logIndex. If
// any of them is among voters, it is redundant only if the other voters reach threshold
// without keys that are declared stolen.
func (k ByKeys) amongVoters(voters []voter, threshold int, logIndex int64) involvement {
	if !slices.ContainsFunc(voters, func(v voter) bool { return k.has(v.key) }) {
		return none
	}
	others := map[string]bool{}
	for _, v := range voters {
		if _, stolen := k.Newest.StolenAt(v.key, logIndex); !stolen && !k.has(v.key) {
			others[v.operator] = true
		}
	}
	if len(others) < threshold {
		return required
	}
	return redundant
}

// tookPartInDecision reports whether a searched key belongs to signer, to p's log, or to
// one of the log's witnesses.
func (k ByKeys) tookPartInDecision(p *policy.Policy, signer string) bool {
	return k.hasKeyOf(p.SignerKey, signer) || k.has(p.Log.Key) ||
		slices.ContainsFunc(p.Witnesses.Keys, func(w policy.Witness) bool { return k.has(w.Key) })
}

// mayHaveTagged reports whether a searched key was allowed to sign the tag of release r, or
// r was built from a searched commit under a tag rule. Which of the allowed keys actually
// signed is not stored.
func (k ByKeys) mayHaveTagged(p *policy.Policy, r *ItemRow) bool {
	suite, err := p.Suite(r.Suite)
	if err != nil || len(k.Fingerprints)+len(k.Commits) == 0 {
		return false
	}
	return slices.ContainsFunc(suite.TagKeys(r.Source), func(key policy.TagKey) bool {
		return slices.Contains(k.Commits, r.Commit) || k.hasFingerprint(key.Fingerprint())
	})
}

// isToSign reports whether p assigns one of the searched certificates to sign r for the
// given use. For artifacts, that includes the suite's Secure Boot certificates.
func (k ByKeys) isToSign(p *policy.Policy, r *ItemRow, use policy.Use) bool {
	suite, err := p.Suite(r.Suite)
	if err != nil {
		return false
	}
	if use == policy.UseArtifacts && slices.ContainsFunc(suite.SecureBoot, k.hasFingerprint) {
		return true
	}
	return slices.ContainsFunc(suite.Certificates, func(c policy.Certificate) bool {
		return c.Use == use && c.Index == r.Index && k.hasFingerprint(c.Fingerprint)
	})
}

func (k ByKeys) hasSigned(e *attest.Envelope) bool { return len(e.SignedBy(k.Parties)) > 0 }

// hasKeyOf reports whether the key of the named party, looked up with role, is one of the
// searched keys.
func (k ByKeys) hasKeyOf(role attest.Keys, name string) bool {
	key, err := role(name)
	return err == nil && k.has(key)
}

// has reports whether key is among k.Parties, regardless of the keys' names.
func (k ByKeys) has(key attest.VerifierKey) bool {
	return slices.ContainsFunc(k.Parties, func(p attest.VerifierKey) bool { return p.Fingerprint() == key.Fingerprint() })
}

func (k ByKeys) hasFingerprint(fingerprint string) bool {
	return slices.Contains(k.Fingerprints, fingerprint)
}
