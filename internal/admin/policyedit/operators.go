package policyedit

import (
	"cmp"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Operators is a change of who takes part in an installation, and of the thresholds that
// depend on their number. A new party is added from its join request, a file with its name
// and public keys.
type Operators struct {
	Add, ReplaceKey                                 []string // files with requests, as reprosign join writes them
	RemoveRebuilders, RemoveAdmins, RemoveWitnesses []string // names
	RemoveCoordinators, RemoveSigners               []string // names
	RemovePublishers, RemoveMonitors                []string // names
	AddApprovers, ReplaceApprovers                  []string // public keys, or files that contain them
	RemoveApprovers                                 []string // names
	// Threshold is the number of operators that must agree, in every suite. If it is 0, a
	// suite keeps its threshold, with two exceptions: a suite that required a simple
	// majority, or that is left with fewer operators than its threshold, gets a simple
	// majority of its new operators. WitnessQuorum works the same way for the witnesses.
	Threshold, WitnessQuorum int
	// AdminThreshold is the number of admins who must sign a policy. If it is 0,
	// [adjustAdminsAndInsecure] chooses it.
	AdminThreshold int
	// LogOperator is the name of the log's operator. If it is empty and the first witness
	// makes a name necessary, the name is derived from the log's origin.
	LogOperator string
	// Witnesses lists witnesses to add without a request, in the form that [ParseWitnesses]
	// accepts.
	Witnesses []string
	// CheckpointInterval is the least time between two checkpoints for the witnesses, and
	// Settle is how long every suite waits for further votes. A nil value changes nothing.
	CheckpointInterval, Settle *policy.Seconds
	// SettleFromQuorum makes every suite count Settle from the vote that completes the
	// quorum. A nil value changes nothing.
	SettleFromQuorum *bool

	// Known lists the policies so far, oldest first. They are used to detect a request with
	// keys that one of them has removed.
	Known []*policy.Version
	// Show is called with each request that is read, so that the admin can confirm its
	// checksum.
	Show func(r policydiff.JoinRequest, checksum string)
}

// step is one kind of change: apply is called for each file or name in args.
type step struct {
	args  []string
	apply func(*policy.Policy, string) error
}

// steps returns the changes in the order in which they are applied. Removals come first, so
// that one change can give a name to another party.
func (o Operators) steps() []step {
	return []step{
		{o.RemoveCoordinators, removeParty(policydiff.RoleCoordinator)},
		{o.RemoveMonitors, removeParty(policydiff.RoleMonitor)},
		{o.RemovePublishers, removeParty(policydiff.RolePublisher)},
		{o.RemoveRebuilders, removeParty(policydiff.RoleRebuilder)},
		{o.RemoveSigners, removeParty(policydiff.RoleSigner)},
		{o.RemoveWitnesses, removeParty(policydiff.RoleWitness)},
		{o.RemoveAdmins, removeAdmin},
		{o.RemoveApprovers, removeApprover},
		{o.ReplaceKey, o.withRequest(replaceParty)},
		{o.ReplaceApprovers, replaceApprover},
		{o.Add, o.withRequest(o.addParty)},
		{o.AddApprovers, addApprover},
		{o.Witnesses, addOutsideWitness},
	}
}

// IsZero reports whether nothing is to be changed.
func (o Operators) IsZero() bool {
	return !slices.ContainsFunc(o.steps(), func(s step) bool { return len(s.args) > 0 }) && o.Threshold == 0 && o.WitnessQuorum == 0 && o.LogOperator == "" &&
		o.AdminThreshold == 0 && o.CheckpointInterval == nil && o.Settle == nil && o.SettleFromQuorum == nil
}

// Apply is a [Change]. Unless o is zero, it also adjusts the thresholds, and clears the
// insecure flag if the policy no longer needs it.
func (o Operators) Apply(p *policy.Policy) error {
	if o.IsZero() {
		return nil
	}
	// Before the parties change, record which thresholds are a simple majority, so that they
	// remain one afterwards.
	wasMajority := make([]bool, len(p.Suites))
	for i := range p.Suites {
		wasMajority[i] = p.Suites[i].Threshold == majority(p.Operators(&p.Suites[i]))
	}
	witnessMajority := p.Witnesses.IsZero() || p.Witnesses.Quorum == majority(len(p.Witnesses.Keys))
	for _, step := range o.steps() {
		for _, arg := range step.args {
			if err := step.apply(p, arg); err != nil {
				return err
			}
		}
	}
	if o.RemovePublishers != nil && len(p.Publishers) == 0 {
		return failure.Advise(failure.Usagef("--remove-publisher: without a publisher nobody could submit the next policy"),
			"let another publisher join with reprosign join --role publisher, and pass its request with --add")
	}

	// Adjust the thresholds to the new numbers of operators, witnesses and admins.
	for i := range p.Suites {
		s := &p.Suites[i]
		operators := p.Operators(s)
		switch {
		case o.Threshold > 0:
			s.Threshold = o.Threshold
		case wasMajority[i] || s.Threshold > operators:
			s.Threshold = majority(operators)
		}
		if o.Settle != nil {
			s.Settle = *o.Settle
		}
		if o.SettleFromQuorum != nil {
			s.SettleFromQuorum = *o.SettleFromQuorum
		}
		// Keep the number of operators that may disagree valid: at most those outside the
		// threshold, and fewer than the threshold.
		s.MaxDissent = max(0, min(s.MaxDissent, operators-s.Threshold, s.Threshold-1))
	}
	o.setQuorumAndLogOperator(p, witnessMajority)
	if o.CheckpointInterval != nil {
		p.CheckpointInterval = *o.CheckpointInterval
	}
	adjustAdminsAndInsecure(p, o.AdminThreshold)
	return nil
}

// majority returns the least number that is more than half of n.
func majority(n int) int { return n/2 + 1 }

// adjustAdminsAndInsecure adjusts the admins' threshold, and then clears the insecure flag
// if p is valid without it. A nonzero adminThreshold is used as given. Otherwise the
// threshold becomes a majority if it exceeds the number of admins, or if p is insecure and
// has at least three admins.
func adjustAdminsAndInsecure(p *policy.Policy, adminThreshold int) {
	const enough = 3 // the fewest admins whose majority survives a lost key
	if n := len(p.Admins.Keys); p.Admins.Threshold > n || p.Insecure && n >= enough {
		p.Admins.Threshold = min(n, majority(n))
	}
	p.Admins.Threshold = cmp.Or(adminThreshold, p.Admins.Threshold)
	secure := *p
	secure.Insecure = false
	if p.Insecure && secure.Check() == nil {
		*p = secure
	}
}

// withRequest returns a step that reads the request in a file, shows its checksum, and applies it.
func (o Operators) withRequest(apply func(*policy.Policy, policydiff.JoinRequest) error) func(*policy.Policy, string) error {
	return func(p *policy.Policy, file string) error {
		r, err := policydiff.ReadJoinRequest(file)
		if err != nil {
			return err
		}
		if !r.IsFor(p) {
			return failure.Advise(failure.Usagef("%s is a request to another installation than this %s", file, p.Log.Origin),
				"nothing was changed; send its operator the output of reprosign invite %s, to join with", r.RequestedRole())
		}
		if err := checkWitnessKnowsLog(p, r); err != nil {
			return err
		}
		checksum, err := r.Checksum()
		if err != nil {
			return err
		}
		o.Show(r, checksum)
		return apply(p, r)
	}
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
