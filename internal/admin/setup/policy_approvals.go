package setup

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// Approvals describes whether a suite signs files or tags that people have approved instead
// of rebuilding them, and who approves them.
type Approvals struct {
	Suite string // may be empty if the policy has only one
	// Kinds says what may be approved: files, tags or both.
	Kinds []attest.ApprovedKind
	// Approvers lists names in the policy, public keys, or files with a public key. If it
	// is empty, an existing rule keeps its approvers, and a new rule applies to the admins.
	Approvers []string
	// Threshold is the number of approvers who must sign. 0 means more than half of
	// Approvers, or no change if Approvers is empty.
	Threshold int
	// TagKeyFor lists the sources whose Git tags can be released if the suite's key for
	// approvals has signed them. The policy calls such a key a tag key.
	TagKeyFor []string
}

// EnableApprovals proposes a policy in which a suite has the approval rules in x, and a key
// for approvals unless it already has one. It can be called again after an interruption.
func (i Installer) EnableApprovals(ctx context.Context, a Addition, x Approvals) (Added, error) {
	s, err := chooseSuite(a.Proposal.Current, x.Suite)
	if err != nil {
		return Added{}, err
	}
	if err := x.check(s); err != nil {
		return Added{}, err
	}
	x.Suite = s.Name
	item := policyItem{
		what: "approvals in suite " + s.Name, suite: s.Name, noClients: true,
		key: func(owner string) SigningKey { return approvedKey(s.Name, owner) },
		apply: func(next *policy.Policy, key additionKey) error {
			if err := policyedit.AddApproved(next, s.Name, key.Signing); err != nil {
				return err
			}
			return x.apply(next, key.certificate)
		},
	}
	for _, c := range s.ApprovedCertificates() {
		item.present = append(item.present, c.Fingerprint)
	}
	added, err := i.add(ctx, a, item)
	switch {
	case err != nil:
	// The suite already has a key for approvals, whose fingerprints are in item.present.
	case item.present != nil:
		added.Result, err = x.amend(ctx, a, item, added.Certificate)
	case !a.Proposal.DryRun:
		reviewApprovedKey(added.Certificate.Certificate, i.Warn)
	}
	return added, err
}

// check returns a usage error if x is incomplete or does not apply to s.
func (x Approvals) check(s *policy.Suite) error {
	switch {
	// Kinds may be omitted only if the sole change is to add tag keys.
	case x.Kinds == nil && (x.TagKeyFor == nil || x.Approvers != nil || x.Threshold != 0):
		return failure.Usagef("say what may be approved: pass --files, --tags or both")
	// The remaining cases check only --tag-key-for.
	case x.TagKeyFor == nil:
	case slices.Contains(x.TagKeyFor, ""):
		return failure.Usagef("--tag-key-for is empty; * stands for all sources")
	case !slices.Contains(x.Kinds, attest.ApprovedTag) && s.ApprovalRule(attest.ApprovedTag) == nil:
		return failure.Usagef("--tag-key-for: suite %s signs no tags; pass --tags", s.Name)
	case !slices.Contains(s.Backends, attest.GitBackend):
		return failure.Advise(failure.Usagef("--tag-key-for: suite %s does not release from Git", s.Name),
			"name a suite that does with --suite; reprosign suite add NAME --git adds one")
	}
	return nil
}

// amend proposes the rules and tag keys of x for a suite that already has its key for
// approvals. given is that key's certificate, and may be empty.
func (x Approvals) amend(ctx context.Context, a Addition, item policyItem, given Certificate) (policyedit.Result, error) {
	current := a.Proposal.Current
	var certificates []*openpgp.Certificate
	for _, fingerprint := range item.present { // two while the key is replaced
		if c := findCertificate(a, given, fingerprint); c != nil {
			certificates = append(certificates, c)
		} else if x.TagKeyFor != nil {
			return policyedit.Result{}, failure.Advise(failure.Usagef("--tag-key-for: certificate %s was not found, or is revoked", fingerprint),
				"pass its file with --certificate, or run this on the signer's machine; remove a revoked certificate with reprosign policy edit --remove-certificate")
		}
	}
	change := func(next *policy.Policy) error { return x.apply(next, certificates...) }
	next, err := policy.Parse(current.Envelope.Payload) // a deep copy
	if err == nil {
		err = change(&next)
	}
	switch {
	case err != nil:
		return policyedit.Result{}, err
	case reflect.DeepEqual(next, current.Policy):
		return a.Proposal.InForce("these " + item.what), nil
	}
	return a.Proposal.Apply(ctx, change)
}

// findCertificate returns the certificate with fingerprint from the policy's tag keys, from
// given, or from the signer's settings, in that order. It returns nil if there is none, or
// if the policy's copy is revoked.
func findCertificate(a Addition, given Certificate, fingerprint string) *openpgp.Certificate {
	// Prefer the policy's own copy, because an outdated file must not undo an extension or
	// a revocation.
	if copies := signingkey.TagKeys(&a.Proposal.Current.Policy, fingerprint); len(copies) > 0 {
		if _, revoked := copies[0].Revocation(); revoked {
			return nil
		}
		return copies[0].Certificate()
	}
	if given.Certificate != nil && given.Fingerprint() == fingerprint {
		return given.Certificate
	}
	s, err := ReadSigner(a.Signer)
	if err != nil {
		return nil
	}
	c, _ := s.find(fingerprint)
	return c.Certificate
}

// apply sets the approval rules of x in p, and makes certificates the tag keys for the
// sources in x.TagKeyFor, in addition to any existing keys.
func (x Approvals) apply(p *policy.Policy, certificates ...*openpgp.Certificate) error {
	if err := x.setRules(p); err != nil {
		return err
	}
	git := policyedit.Git{Suite: x.Suite}
	for _, source := range x.TagKeyFor {
		for _, c := range certificates {
			keys, err := tagKeysOf(c)
			if err != nil {
				return err
			}
			git.TagKeys = append(git.TagKeys, policyedit.TagKeyFile{Source: source, Keys: keys})
		}
	}
	return git.Apply(p)
}

// tagKeysOf converts c to tag keys as a policy stores them. For nil it returns a
// placeholder, so that a change can be tried before the key exists.
func tagKeysOf(c *openpgp.Certificate) ([]policy.TagKey, error) {
	if c == nil {
		return []policy.TagKey{{OpenPGP: []byte{0}}}, nil
	}
	return gitsource.ReadKeys(c.Binary())
}

func (x Approvals) setRules(p *policy.Policy) error {
	s, err := p.Suite(x.Suite)
	if err != nil {
		return err
	}
	names, err := addApprovers(p, x.Approvers)
	if err != nil {
		return err
	}
	for _, kind := range x.Kinds {
		rule := policyedit.NewApprovalRule(kind, names, x.Threshold)
		if before := s.ApprovalRule(kind); before != nil && names == nil {
			rule.Approvers = before.Approvers
			rule.Threshold = cmp.Or(x.Threshold, before.Threshold)
		}
		if err := policyedit.SetApprovalRule(p, x.Suite, rule); err != nil {
			return err
		}
	}
	return nil
}

// addApprovers returns the names of approvers. It adds to p each approver that is given as
// a key or a key file.
func addApprovers(p *policy.Policy, approvers []string) (names []string, err error) {
	for _, arg := range approvers {
		named := func(k attest.VerifierKey) bool { return k.Name() == arg }
		if slices.ContainsFunc(slices.Concat(p.Admins.Keys, p.Approvers), named) {
			names = append(names, arg)
			continue
		}
		key, err := policyedit.ReadApprover(arg)
		if err == nil {
			err = policyedit.AddApprover(p, key)
		}
		if err != nil {
			return nil, failure.Advise(err, "--approver also takes a name that the policy has: %s", words.Names(slices.Concat(p.Admins.Keys, p.Approvers)))
		}
		names = append(names, key.Name())
	}
	return names, nil
}

// reviewApprovedKey warns if no user id of c marks it as a key for approvals.
func reviewApprovedKey(c *openpgp.Certificate, warn func(string, ...any)) {
	if !slices.ContainsFunc(c.UserIDs(), func(id string) bool { return strings.Contains(id, approvedComment) }) {
		warn("no user id of key %s says %q, so gpg does not show it; everybody who trusts this key already will accept what is approved", c.Fingerprint(), approvedComment)
	}
}
