package policy

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// Witness is a cosigner of the log's checkpoints: a key of a type that
// [attest.Algorithm.Cosigns], under whatever name it cosigns, and who runs it.
type Witness struct {
	Key      attest.VerifierKey `json:"key"`
	Operator string             `json:"operator"`
	// URL is its submission prefix (C2SP tlog-witness), where coordinators reach it unless
	// their settings name another address. No verdict depends on it.
	URL string `json:"url,omitzero"`
}

// CheckWitnessURL reports why a text cannot be the submission prefix of a witness: an https
// or http URL that [attest.CheckURL] admits, without a query and without a slash at its end.
func CheckWitnessURL(s string) error {
	if !strings.HasPrefix(s, "http") || strings.Contains(s, "?") {
		return malformed("%q is not an https or http URL without a query", clip(s))
	}
	return checkDirectoryURL(s)
}

// Witnesses are those whose cosignatures count, and how many of them it takes
// for a checkpoint to be witnessed. The zero value means that there are none.
type Witnesses struct {
	Keys   []Witness `json:"keys"`
	Quorum int       `json:"quorum"`
}

// IsZero reports whether there are no witnesses, so that policies without them
// are spelled as they were before there were any.
func (w Witnesses) IsZero() bool { return w.Keys == nil && w.Quorum == 0 }

// Check reports why the witnesses are not valid by themselves. That a key
// holds no other role is for the policy's own check.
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

// usesMLDSA reports whether a witness has a key that only readers of format 2 know.
func (p *Policy) usesMLDSA() bool {
	return slices.ContainsFunc(p.Witnesses.Keys, func(w Witness) bool { return w.Key.Algorithm() == attest.CosignatureMLDSA44 })
}

// usesWitnessURLs reports whether the policy has the address of a witness.
func (p *Policy) usesWitnessURLs() bool {
	return slices.ContainsFunc(p.Witnesses.Keys, func(w Witness) bool { return w.URL != "" })
}

// Independent reports whether every possible quorum of the witnesses has members of at least
// two operators other than the log's operators. The largest group that fails this test has all
// keys of the log's operators, and all keys of the other operator with the most keys. So the
// quorum must be larger than that group.
func (w Witnesses) Independent(logOperators ...string) bool {
	own, most := 0, 0
	others := map[string]int{}
	for _, k := range w.Keys {
		if slices.Contains(logOperators, k.Operator) {
			own++
			continue
		}
		others[k.Operator]++
		most = max(most, others[k.Operator])
	}
	return w.Quorum > own+most
}

// Witnessed reports whether the policy's witnesses are independent of the log
// ([Witnesses.Independent]). If not, every verdict under it says "unwitnessed".
func (p *Policy) Witnessed() bool { return p.Witnesses.Independent(p.Log.Operator) }

// CheckWitnesses reports why w cannot witness the log in place of the policy's own witnesses:
// w is not valid, or has a key that the policy has in another role or declares stolen.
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
	// A release requires up to three checkpoints, and the newest is renewed at a third of its age.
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

// CheckpointAge is how old the newest checkpoint that a signer has seen may be
// when it signs for the suite.
func (s *Suite) CheckpointAge() time.Duration {
	if s.MaxCheckpointAge == 0 {
		return DefaultMaxCheckpointAge
	}
	return s.MaxCheckpointAge.Duration()
}
