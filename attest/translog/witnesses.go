package translog

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// MaxWitnesses is the largest number of trusted witnesses.
const MaxWitnesses = 32

// ErrNotWitnessed indicates that too few witnesses have cosigned a checkpoint.
var ErrNotWitnessed = errors.New("not cosigned by enough witnesses")

// Witnesses lists the trusted witnesses, and how many of them must cosign a checkpoint. A
// witness cosigns a checkpoint of the log after checking that no earlier entry has changed.
// The zero value requires no witnesses.
type Witnesses struct {
	Keys   []attest.VerifierKey // witness keys, see [attest.Cosignature]
	Quorum int
}

// Check returns an error if there are too many keys, if a key is not a cosigning key, if a
// name or a key occurs twice, or if the quorum is negative or larger than the number of
// keys.
func (w Witnesses) Check() error {
	if len(w.Keys) > MaxWitnesses {
		return malformed("%d witnesses, at most %d allowed", len(w.Keys), MaxWitnesses)
	}
	names := map[string]bool{}
	keys := map[attest.Digest]bool{}
	for _, k := range w.Keys {
		if !k.Algorithm().Cosigns() {
			return malformed("key of witness %q is %v, must be %v or %v", k.Name(), k.Algorithm(), attest.Cosignature, attest.CosignatureMLDSA44)
		}
		if names[k.Name()] || keys[k.Fingerprint()] {
			return malformed("witness %q or its key is listed twice", k.Name())
		}
		names[k.Name()] = true
		keys[k.Fingerprint()] = true
	}
	if w.Quorum < 0 || w.Quorum > len(w.Keys) {
		return malformed("quorum of %d out of %d witnesses", w.Quorum, len(w.Keys))
	}
	return nil
}

// Cosignatures returns the valid cosignatures by trusted witnesses on a signed checkpoint,
// sorted by time, at most one for each witness. It ignores signatures by unknown keys. It
// is an error if a trusted witness's first cosignature is invalid (C2SP signed-note). It
// does not verify the log's own signature; use [OpenCheckpoint] for that.
func (w Witnesses) Cosignatures(signed []byte) ([]Cosignature, error) {
	if err := w.Check(); err != nil {
		return nil, fmt.Errorf("opening cosignatures: %w", err)
	}
	found, err := openCosignatures(signed, w)
	if err != nil {
		return nil, fmt.Errorf("opening cosignatures: %w", err)
	}
	var out []Cosignature
	for _, v := range found {
		out = append(out, v.Cosignature)
	}
	slices.SortFunc(out, func(a, b Cosignature) int {
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Witness, b.Witness))
	})
	return out, nil
}

// Time returns the time at which a signed checkpoint reached the witness quorum, and the
// earliest cosignatures that make up the quorum. If too few witnesses cosigned, or the
// quorum is zero, the error wraps [ErrNotWitnessed], and by holds the cosignatures that
// exist.
func (w Witnesses) Time(signed []byte) (at attest.Time, by []Cosignature, err error) {
	by, err = w.Cosignatures(signed)
	if err != nil {
		return 0, nil, err
	}
	if w.Quorum == 0 {
		return 0, by, fmt.Errorf("%w: the quorum is zero", ErrNotWitnessed)
	}
	if len(by) < w.Quorum {
		return 0, by, fmt.Errorf("%w: %d of %d", ErrNotWitnessed, len(by), w.Quorum)
	}
	return by[w.Quorum-1].At, by[:w.Quorum], nil
}

// WitnessesOf returns the witnesses of a policy or a trust file.
func WitnessesOf(w policy.Witnesses) Witnesses {
	set := Witnesses{Quorum: w.Quorum}
	for _, k := range w.Keys {
		set.Keys = append(set.Keys, k.Key)
	}
	return set
}
