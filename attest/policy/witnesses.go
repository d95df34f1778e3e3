package policy

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// Witness is a party that cosigns the log's checkpoints after checking that no earlier
// entry has changed. Key must have an algorithm for which [attest.Algorithm.Cosigns] is
// true, and its name must be the name under which the witness cosigns. Operator identifies
// who runs the witness.
type Witness struct {
	Key      attest.VerifierKey `json:"key"`
	Operator string             `json:"operator"`
	// URL is the base URL to which checkpoints are submitted (the submission prefix of C2SP
	// tlog-witness). Coordinators use it unless their settings give another address. No
	// verdict depends on it.
	URL string `json:"url,omitzero"`
}

// CheckWitnessURL returns an error unless s is a valid submission prefix of a witness: an
// https or http URL without a query or a trailing slash, which [attest.CheckURL] accepts
// once a slash is appended.
func CheckWitnessURL(s string) error {
	if !strings.HasPrefix(s, "http") || strings.Contains(s, "?") {
		return malformed("%q is not an https or http URL without a query", clip(s))
	}
	return checkDirectoryURL(s)
}

// Witnesses lists the witnesses whose cosignatures count, and how many of them must cosign
// a checkpoint. The zero value means that there are no witnesses.
type Witnesses struct {
	Keys   []Witness `json:"keys"`
	Quorum int       `json:"quorum"`
}

// IsZero reports whether there are no witnesses. The JSON encoding of a policy then omits
// the member.
func (w Witnesses) IsZero() bool { return w.Keys == nil && w.Quorum == 0 }

// Check validates w on its own. It does not check that the keys have no other role;
// [Policy.Check] does.
func (w Witnesses) Check() error {
	if w.IsZero() {
		return nil
	}
	if err := checkCount("witnesses", len(w.Keys), 1, MaxWitnesses); err != nil {
		return err
	}
	if w.Quorum < 1 || w.Quorum > len(w.Keys) {
		return malformed("witnesses: quorum %d of %d keys", w.Quorum, len(w.Keys))
	}
	names, keys := map[string]bool{}, map[attest.Digest]bool{}
	for _, k := range w.Keys {
		who := fmt.Sprintf("witness %q", clip(k.Key.Name()))
		if !k.Key.Algorithm().Cosigns() {
			return malformed("%s: key is %v, expected %v or %v", who, k.Key.Algorithm(), attest.Cosignature, attest.CosignatureMLDSA44)
		}
		if err := attest.CheckName(k.Operator); err != nil {
			return fmt.Errorf("%s: operator: %w", who, err)
		}
		if k.URL != "" {
			if err := CheckWitnessURL(k.URL); err != nil {
				return fmt.Errorf("%s: %w", who, err)
			}
		}
		if names[k.Key.Name()] || keys[k.Key.Fingerprint()] {
			return malformed("%s: its name or its key is listed twice", who)
		}
		names[k.Key.Name()] = true
		keys[k.Key.Fingerprint()] = true
	}
	return nil
}

// usesMLDSA reports whether any witness has an ML-DSA-44 key, which requires policy format
// 2.
func (p *Policy) usesMLDSA() bool {
	return slices.ContainsFunc(p.Witnesses.Keys, func(w Witness) bool { return w.Key.Algorithm() == attest.CosignatureMLDSA44 })
}

// usesWitnessURLs reports whether any witness has a URL.
func (p *Policy) usesWitnessURLs() bool {
	return slices.ContainsFunc(p.Witnesses.Keys, func(w Witness) bool { return w.URL != "" })
}

// Independent reports whether every possible quorum of the witnesses has members of at least
// two operators other than the log's operators. The largest group that fails this test has all
// keys of the log's operators, and all keys of the other operator with the most keys. So the
// quorum must be larger than that group.
func (w Witnesses) Independent(logOperators ...string) bool {
	logOperatorKeys, largestOther := 0, 0
	others := map[string]int{}
	for _, k := range w.Keys {
		if slices.Contains(logOperators, k.Operator) {
			logOperatorKeys++
			continue
		}
		others[k.Operator]++
		largestOther = max(largestOther, others[k.Operator])
	}
	return w.Quorum > logOperatorKeys+largestOther
}

// Witnessed reports whether the policy's witnesses are independent of the log (see
// [Witnesses.Independent]). If they are not, a verdict that relies on these witnesses is
// marked "unwitnessed".
func (p *Policy) Witnessed() bool { return p.Witnesses.Independent(p.Log.Operator) }

// CheckWitnesses returns an error if w cannot replace the policy's own witnesses: w is
// invalid, or contains a key that the policy uses in another role or declares stolen.
func (p Policy) CheckWitnesses(w Witnesses) error {
	if err := w.Check(); err != nil {
		return err
	}
	p.Witnesses = w
	if err := p.checkKeys(); err != nil {
		return err
	}
	return p.checkStolen()
}

func (p Policy) checkWitnesses() error {
	if err := p.Witnesses.Check(); err != nil {
		return err
	}
	if !p.Witnesses.IsZero() && p.Log.Operator == "" {
		return malformed("log: operator is missing: it is required with witnesses, to identify those that are independent of the log")
	}
	return p.checkCheckpointInterval()
}

func (p Policy) checkCheckpointInterval() error {
	// A release needs up to three checkpoints before its deadline, and the newest
	// checkpoint is renewed after a third of its maximum age.
	const checkpoints = 3
	longest := MaxCheckpointInterval
	for _, s := range p.Suites {
		longest = min(longest, s.CheckpointAge()/checkpoints, s.Deadline.Duration()/checkpoints)
	}
	limit := max(Seconds(longest/time.Second), 0)
	if p.CheckpointInterval < 0 || p.CheckpointInterval > limit {
		return malformed("checkpoint_interval %v, at most %v allowed, and a third of each suite's deadline and max_checkpoint_age",
			p.CheckpointInterval, Seconds(MaxCheckpointInterval/time.Second))
	}
	return nil
}

// CheckpointAge returns the maximum age that a signer's newest checkpoint may have when it
// signs for the suite.
func (s *Suite) CheckpointAge() time.Duration {
	if s.MaxCheckpointAge == 0 {
		return DefaultMaxCheckpointAge
	}
	return s.MaxCheckpointAge.Duration()
}
