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

func witnessOf(r policydiff.JoinRequest) policy.Witness {
	return policy.Witness{Key: r.Key, Operator: r.Operator, URL: r.URL}
}

// checkWitnessKnowsLog refuses the join request of a witness that does not know the log's
// current key. That witness would cosign nothing, and so could stop all signing.
// r.Installation lists the installation's keys as the witness was told them; an older
// request lacks it, and is accepted.
func checkWitnessKnowsLog(p *policy.Policy, r policydiff.JoinRequest) error {
	if !r.Witness() || r.Installation == nil {
		return nil
	}
	if slices.Contains(r.Installation, p.Log.Key.String()) {
		return nil
	}
	err := failure.Usagef("witness %s made its request for an earlier key of the log, and would not cosign under the current key", r.Party())
	return failure.Advise(err, "nothing was changed; send its operator the trust.json that reprosign trust export writes. "+
		"The operator repeats the join command with that file and with --url %s, restarts the witness, and sends you its request.txt again, which that command rewrites", words.Shell(r.URL))
}

// addOutsideWitness adds a witness that runs other software, and so has made no join
// request. flagValue is a value of --witness: KEY,OPERATOR or KEY,OPERATOR,URL.
func addOutsideWitness(p *policy.Policy, flagValue string) error {
	parsed, err := ParseWitnesses([]string{flagValue}, 0)
	if err != nil {
		return err
	}
	w := parsed.Keys[0]
	if indexOf(witnessKeys(p), w.Key.Name()) >= 0 {
		return failure.Advise(failure.Usagef("the policy has a witness %s already", w.Key.Name()), "to replace it, pass --remove-witness too")
	}
	p.Witnesses.Keys = append(p.Witnesses.Keys, w)
	return nil
}

// setQuorumAndLogOperator adjusts the witness quorum to the number of witnesses, and sets
// the log's operator, which a policy with witnesses requires. wasMajority is true if the
// quorum was a simple majority before the change, or if there were no witnesses.
//
// The options in o, if set, override both values. Otherwise a majority stays a majority,
// and another quorum is kept unless too few witnesses remain for it. A missing operator is
// derived from the log's name.
func (o Operators) setQuorumAndLogOperator(p *policy.Policy, wasMajority bool) {
	w := &p.Witnesses
	p.Log.Operator = cmp.Or(o.LogOperator, p.Log.Operator)
	if len(w.Keys) == 0 {
		// Keep a requested quorum on purpose, so that the policy's validation refuses it.
		*w = policy.Witnesses{Quorum: o.WitnessQuorum}
		return
	}
	if wasMajority || w.Quorum > len(w.Keys) {
		w.Quorum = majority(len(w.Keys))
	}
	w.Quorum = cmp.Or(o.WitnessQuorum, w.Quorum)
	p.Log.Operator = cmp.Or(p.Log.Operator, OperatorIn(p, p.Log.Origin))
}

func witnessKeys(p *policy.Policy) []attest.VerifierKey {
	keys := make([]attest.VerifierKey, len(p.Witnesses.Keys))
	for i, w := range p.Witnesses.Keys {
		keys[i] = w.Key
	}
	return keys
}
