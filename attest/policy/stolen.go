package policy

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// Stolen declares that a key of an earlier policy may have been compromised from a given
// log entry on. It uses an entry index rather than a time, because a thief can put any time
// into a statement.
type Stolen struct {
	Key attest.VerifierKey `json:"key"`
	// Since is the index of the first log entry at which the key no longer counts. If it is
	// 0, the key counts nowhere.
	Since int64 `json:"since"`
}

// StolenAt returns the declaration that makes key invalid at the log index entry, or false
// if there is none. It compares keys by fingerprint, so their names do not matter.
func (p *Policy) StolenAt(key attest.VerifierKey, entry int64) (Stolen, bool) {
	i := slices.IndexFunc(p.Stolen, func(s Stolen) bool { return s.Since <= entry && s.Key.Fingerprint() == key.Fingerprint() })
	if i < 0 {
		return Stolen{}, false
	}
	return p.Stolen[i], true
}

// checkStolen refuses a stolen key that is listed twice, or still has a role in the policy.
func (p Policy) checkStolen() error {
	if p.Stolen == nil {
		return nil
	}
	if err := checkCount("stolen", len(p.Stolen), 1, MaxStolen); err != nil {
		return err
	}
	stolen := make(map[attest.Digest]bool, len(p.Stolen))
	for _, s := range p.Stolen {
		name := clip(s.Key.Name())
		if s.Key.IsZero() {
			return malformed("stolen: key is missing")
		}
		if s.Since < 0 || s.Since > maxSerial {
			return malformed("stolen key %q: since entry %d, 0 to %d allowed", name, s.Since, int64(maxSerial))
		}
		if stolen[s.Key.Fingerprint()] {
			return malformed("stolen key %q is listed twice", name)
		}
		stolen[s.Key.Fingerprint()] = true
	}
	for _, entry := range p.roleKeys() {
		if stolen[entry.key.Fingerprint()] {
			return malformed("the key of %s %q is declared stolen; replace it, or remove the %s", entry.role, clip(entry.key.Name()), entry.role)
		}
	}
	return nil
}
