package dashboard

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// insecureMarks caches which policies are marked as insecure, which means that they allow
// weaker rules. A verdict is labeled according to its own policy, so that a later policy
// does not make it look better.
type insecureMarks struct {
	reader Reader
	known  sync.Map // by the digest of a policy, whether it is insecure
}

// insecure reports whether the stored policy with the given digest is marked as insecure.
// It reports false for a zero digest, which means that the [Reader] does not provide the
// policy.
func (m *insecureMarks) insecure(ctx context.Context, digest attest.Digest) (bool, error) {
	if marked, ok := m.known.Load(digest); ok || digest.IsZero() {
		return marked == true, nil
	}
	envelopes, err := m.reader.Policies(ctx)
	if err != nil {
		return false, err
	}
	for _, e := range envelopes {
		if e.Digest() != digest {
			continue
		}
		marked, err := pkgstatus.Insecure(e)
		if err == nil {
			m.known.Store(digest, marked)
		}
		return marked, err
	}
	return false, fmt.Errorf("policy %s: %w", digest.Short(), coordinator.ErrNotFound)
}

// markOf returns the suffix for a verdict in plain text: " (insecure)" or "".
func markOf(insecure bool) string {
	if insecure {
		return " (insecure)"
	}
	return ""
}

// ifInsecure returns l if p is marked as insecure, and otherwise nil.
func ifInsecure(p *policy.Policy, l policy.Level) *policy.Level {
	if !p.Insecure {
		return nil
	}
	return &l
}

// policyNote describes the newest policy to visitors, if that policy is marked as insecure.
type policyNote struct {
	Fact string // who builds the releases; set only if one operator runs all rebuilders, and builds are isolated
	// what the policy signs and which safeguards it lacks; shown if Fact is empty
	Level policy.Level
}

// noteOn returns the note about p, or nil if p is not marked as insecure.
func noteOn(p *policy.Policy) *policyNote {
	if !p.Insecure {
		return nil
	}
	note := &policyNote{Level: policy.LevelOf(p)}
	if len(p.Rebuilders) == 0 || note.Level.Unisolated {
		return note
	}
	operator := p.Rebuilders[0].Operator
	if slices.ContainsFunc(p.Rebuilders, func(r policy.Rebuilder) bool { return r.Operator != operator }) {
		return note
	}
	// Earlier releases may have had a weaker policy, so the sentence speaks only of new releases.
	built := "built from source by "
	if note.Level.Confirmed {
		built = "built twice, by the publisher and by the rebuilder of "
	}
	note.Fact = "New releases are " + built + operator + "; no second, independent rebuilder yet."
	return note
}

// describesPolicy is a page that itself shows the [policy.Level] of a policy. shownLevel
// returns nil if that policy is not insecure.
type describesPolicy interface{ shownLevel() *policy.Level }

var (
	_ describesPolicy = Home{}
	_ describesPolicy = Log{}
	_ describesPolicy = PolicyPage{}
	_ describesPolicy = Release{}
	_ describesPolicy = ApprovalPage{}
)

func (h Home) shownLevel() *policy.Level         { return h.Level }
func (l Log) shownLevel() *policy.Level          { return l.Level }
func (p PolicyPage) shownLevel() *policy.Level   { return p.Level }
func (r Release) shownLevel() *policy.Level      { return r.Level }
func (a ApprovalPage) shownLevel() *policy.Level { return a.Level }

// markPage sets f.Marked if the policy that the page describes is insecure. For a page that
// describes no policy it uses the newest one, and also sets f.Policy. A marked page shows a
// single note; on other pages, each insecure verdict has its own label.
func (b *Board) markPage(ctx context.Context, f *frame) {
	if page, ok := f.Page.(describesPolicy); ok {
		f.Marked = page.shownLevel() != nil
		return
	}
	newest, err := b.policies.newest(ctx)
	if err != nil { // The page is still true, because its verdicts keep their marks.
		return
	}
	f.Policy = noteOn(newest)
	f.Marked = f.Policy != nil
}
