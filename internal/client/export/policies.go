package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/verify"
)

// policies collects policies from untrusted sources, and follows those that form a valid
// chain from the trusted policy. A later policy must be signed by the admins of its
// predecessor, and an earlier one must be named by its successor.
type policies struct {
	trust evidence.Trust     // pins the newest verified policy
	seen  []*attest.Envelope // candidates for the predecessors of the pinned policy
}

// policiesOf returns the policies of a trust file, oldest first.
func policiesOf(t evidence.Trust) []*attest.Envelope {
	return append(slices.Clone(t.History), t.Policy)
}

// follow advances p.trust along envelopes, which are policies that were in force, oldest
// first.
func (p *policies) follow(envelopes []*attest.Envelope) error {
	newest, err := verify.Follow(p.trust, envelopes)
	if err != nil {
		return err
	}
	p.seen = slices.Concat(p.seen, policiesOf(p.trust), envelopes)
	p.trust = newest
	return nil
}

// all returns the chain that ends with the newest policy, oldest first. It first extends
// the history in p.trust with the predecessors from p.seen, so the chain reaches back as
// far as these were seen.
func (p *policies) all() ([]*policy.Version, error) {
	var err error
	if p.trust, err = p.trust.WithHistory(p.seen); err != nil {
		return nil, err
	}
	chain, err := p.trust.Chain()
	if err != nil {
		return nil, err
	}
	return chain.Since(0), nil
}

// followServer follows the dashboard's policies. Without a dashboard, it follows the coordinator's policies.
func (p *policies) followServer(ctx context.Context, o Options) error {
	fetch := o.Coordinator
	server := "the coordinator"
	if o.Dashboard != nil {
		fetch = o.Dashboard.Policies
		server = o.Dashboard.String()
	}
	if fetch == nil {
		return nil
	}
	envelopes, err := fetch(ctx)
	if err == nil {
		err = p.follow(envelopes)
	}
	if err != nil {
		return fmt.Errorf("asking %s for newer policies: %w", server, err)
	}
	return nil
}

// followExport follows the trust file of the previous export in dir, if there is one, so
// that the directory does not go back to an older policy. It returns an error if that file
// is unreadable or contradicts the known policies.
func (p *policies) followExport(dir string) error {
	previous, err := verify.ReadTrust(filepath.Join(dir, trustFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := p.follow(policiesOf(previous)); err != nil {
		return err
	}
	// follow skips policies that are older than the trusted one. So check separately that
	// the exported policy is not another policy with a known serial.
	exported, _, err := previous.Pinned()
	if err != nil {
		return err
	}
	known, err := p.all()
	if err != nil {
		return err
	}
	if slices.ContainsFunc(known, func(v *policy.Version) bool { return v.Serial == exported.Serial && v.Digest != exported.Digest }) {
		return fmt.Errorf("it has a different policy %d", exported.Serial)
	}
	return nil
}

// savedPolicy is a policy in a file.
type savedPolicy struct {
	file   string
	serial uint64
	// chain is the policy with its predecessors, oldest first.
	chain []*attest.Envelope
}

// readSaved adds the policies that the admins' commands have saved in dirs to p.seen. It
// returns the one with the highest serial that [verify.Follow] accepts, or the zero value.
// It does not advance p.trust to that policy, which may never have been submitted.
func (p *policies) readSaved(dirs ...string) savedPolicy {
	var all []savedPolicy
	for _, dir := range dirs {
		for _, file := range filesIn(dir, "policy", ".json") {
			saved, err := verify.ReadTrust(file)
			if err != nil {
				continue // a draft, or another file
			}
			p.seen = append(p.seen, policiesOf(saved)...)
			if head, err := policy.ReadHead(saved.Policy.Payload); err == nil {
				all = append(all, savedPolicy{file, head.Serial, policiesOf(saved)})
			}
		}
	}
	// Try the newest first, because each attempt verifies the whole history.
	slices.SortStableFunc(all, func(a, b savedPolicy) int { return cmp.Compare(b.serial, a.serial) })
	for _, saved := range all {
		if _, err := verify.Follow(p.trust, saved.chain); err == nil {
			return saved
		}
	}
	return savedPolicy{}
}

// filesIn returns the paths of the files in a directory whose names begin and end as given. A
// directory that cannot be read has none.
func filesIn(dir, prefix, suffix string) []string {
	entries, _ := os.ReadDir(dir)
	var paths []string
	for _, e := range entries {
		if name := e.Name(); strings.HasPrefix(name, prefix) && strings.HasSuffix(name, suffix) && (e.Type().IsRegular() || e.Type() == os.ModeSymlink) {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}
