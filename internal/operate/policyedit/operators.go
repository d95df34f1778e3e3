package policyedit

import (
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/status/policydiff"
)

// Operators is a change of who rebuilds, who witnesses, who administers and who approves.
type Operators struct {
	Add, ReplaceKey                                 []string // files with requests, as reprosign join writes them
	RemoveRebuilders, RemoveAdmins, RemoveWitnesses []string // names
	AddApprovers, ReplaceApprovers                  []string // for [ReadApprover]
	RemoveApprovers                                 []string // names
	// Threshold is the number of operators that must agree, in every suite. If it is 0, a suite
	// that required a simple majority still does. WitnessQuorum is the same for the witnesses.
	Threshold, WitnessQuorum int
	// LogOperator is who runs the log. If it is empty and the first witness needs one, it follows
	// from the log's name.
	LogOperator string

	// Show gets each request that is read, so that a person can confirm its checksum.
	Show func(operator, checksum string)
}

// IsZero reports whether nothing is to be changed.
func (o Operators) IsZero() bool {
	names := slices.Concat(o.Add, o.ReplaceKey, o.RemoveRebuilders, o.RemoveAdmins, o.RemoveWitnesses, o.AddApprovers, o.ReplaceApprovers, o.RemoveApprovers)
	return len(names) == 0 && o.Threshold == 0 && o.WitnessQuorum == 0 && o.LogOperator == ""
}

// Apply is a [Change]. It also adjusts the thresholds, and removes the mark insecure if the
// policy no longer needs it.
func (o Operators) Apply(p *policy.Policy) error {
	if o.IsZero() {
		return nil
	}
	majorities := make([]bool, len(p.Suites)) // suites that required a simple majority
	for i := range p.Suites {
		majorities[i] = p.Suites[i].Threshold == majority(p.Operators(&p.Suites[i]))
	}
	witnessMajority := p.Witnesses.IsZero() || p.Witnesses.Quorum == majority(len(p.Witnesses.Keys))
	for _, step := range []struct {
		args  []string
		apply func(*policy.Policy, string) error
	}{
		{o.RemoveRebuilders, removeRebuilder},
		{o.RemoveAdmins, removeAdmin},
		{o.RemoveWitnesses, removeWitness},
		{o.RemoveApprovers, removeApprover},
		{o.ReplaceKey, o.replaceKey},
		{o.ReplaceApprovers, replaceApprover},
		{o.Add, o.add},
		{o.AddApprovers, addApprover},
	} {
		for _, arg := range step.args {
			if err := step.apply(p, arg); err != nil {
				return err
			}
		}
	}
	for i := range p.Suites {
		s := &p.Suites[i]
		m := p.Operators(s)
		switch {
		case o.Threshold > 0:
			s.Threshold = o.Threshold
		case majorities[i] || s.Threshold > m:
			s.Threshold = majority(m)
		}
		s.MaxDissent = max(0, min(s.MaxDissent, m-s.Threshold, s.Threshold-1))
	}
	o.setQuorum(p, witnessMajority)
	tighten(p)
	return nil
}

// majority returns the least number that is more than half of n.
func majority(n int) int { return n/2 + 1 }

// tighten lets an insecure policy require a majority of its admins if it can spare one, and
// removes its mark if its rules do not need it.
func tighten(p *policy.Policy) {
	const enough = 3 // of whom one may lose the key
	if n := len(p.Admins.Keys); p.Admins.Threshold > n || p.Insecure && n >= enough {
		p.Admins.Threshold = min(n, majority(n))
	}
	secure := *p
	secure.Insecure = false
	if p.Insecure && secure.Check() == nil {
		*p = secure
	}
}

// request reads a request and shows its checksum.
func (o Operators) request(file string) (policydiff.JoinRequest, error) {
	data, err := userfile.ReadFile(file, policydiff.MaxJoinRequest)
	if err != nil {
		return policydiff.JoinRequest{}, err
	}
	r, err := policydiff.ParseJoinRequest(data)
	if err != nil {
		return r, fmt.Errorf("%s: %w", file, err)
	}
	checksum, err := r.Checksum()
	if err != nil {
		return r, err
	}
	o.Show(r.Key.Name(), checksum)
	return r, nil
}

// add adds the witness of a request. Or it adds its rebuilder to all suites, and its operator to
// the admins if the request says so.
func (o Operators) add(p *policy.Policy, file string) error {
	r, err := o.request(file)
	if err != nil {
		return err
	}
	if r.Witness() {
		return addWitness(p, r)
	}
	name := r.Key.Name()
	if indexOf(rebuilderKeys(p), name) >= 0 {
		return failure.Advise(failure.Usagef("the policy has a rebuilder %s already", name),
			"to give it new keys, use --replace-key; another operator needs another name")
	}
	p.Rebuilders = append(p.Rebuilders, policy.Rebuilder{
		Architectures: r.Architectures, Key: r.Key, NATS: r.NATS, Operator: r.Operator, ValidFrom: p.Issued, ValidUntil: p.Expires,
	})
	for i := range p.Suites {
		p.Suites[i].Rebuilders = append(p.Suites[i].Rebuilders, name)
	}
	if r.Admin != nil {
		p.Admins.Keys = append(p.Admins.Keys, *r.Admin)
	}
	return nil
}

// replaceKey gives a rebuilder or a witness the keys of a request. The old key no longer counts.
func (o Operators) replaceKey(p *policy.Policy, file string) error {
	r, err := o.request(file)
	if err != nil {
		return err
	}
	if r.Witness() {
		return replaceWitness(p, r)
	}
	i := indexOf(rebuilderKeys(p), r.Key.Name())
	if i < 0 {
		return failure.Advise(failure.Usagef("the policy has no rebuilder %s; it has %s", r.Key.Name(), words.Names(rebuilderKeys(p))), "to add it, use --add")
	}
	old := &p.Rebuilders[i]
	old.Key = r.Key
	old.NATS = r.NATS
	old.ValidFrom = p.Issued
	old.ValidUntil = p.Expires
	if r.Admin != nil {
		if j := indexOf(p.Admins.Keys, r.Admin.Name()); j >= 0 {
			p.Admins.Keys[j] = *r.Admin
		}
	}
	return nil
}

func removeRebuilder(p *policy.Policy, name string) error {
	i := indexOf(rebuilderKeys(p), name)
	if i < 0 {
		return failure.Usagef("--remove-rebuilder: the policy has no rebuilder %q; it has %s", name, words.Names(rebuilderKeys(p)))
	}
	p.Rebuilders = slices.Delete(p.Rebuilders, i, i+1)
	for i := range p.Suites {
		p.Suites[i].Rebuilders = slices.DeleteFunc(p.Suites[i].Rebuilders, func(other string) bool { return other == name })
	}
	return nil
}

func removeAdmin(p *policy.Policy, name string) error {
	i := indexOf(p.Admins.Keys, name)
	if i < 0 {
		return failure.Usagef("--remove-admin: the policy has no admin %q; it has %s", name, words.Names(p.Admins.Keys))
	}
	p.Admins.Keys = slices.Delete(p.Admins.Keys, i, i+1)
	removeFromRules(p, name)
	return nil
}

func indexOf(keys []attest.VerifierKey, name string) int {
	return slices.IndexFunc(keys, func(k attest.VerifierKey) bool { return k.Name() == name })
}

func rebuilderKeys(p *policy.Policy) []attest.VerifierKey {
	keys := make([]attest.VerifierKey, len(p.Rebuilders))
	for i := range p.Rebuilders {
		keys[i] = p.Rebuilders[i].Key
	}
	return keys
}
