package bus

import "github.com/reprosign/reprosign/attest"

// MaxHolders bounds the releases in a [Withdrawable].
const MaxHolders = 100

// Withdrawable is what whoever withdraws or lifts has to know about a digest: of a
// file, a release or a withdrawal.
type Withdrawable struct {
	// Holders are the decided releases that hold the file, in the log's order.
	Holders []Holder `json:"holders"`
	// Withdrawals are the signed withdrawals that cover the file, the release's
	// files or, if it is one, the withdrawal itself. Lifted ones are left out.
	Withdrawals []*attest.Envelope `json:"withdrawals"`
	// Exemption is the file's newest one, also if it has ended; only if it was asked for.
	Exemption *attest.Period `json:"exemption,omitzero"`
}

// Holder is a decided release that holds a file.
type Holder struct {
	Release      attest.Digest `json:"release"`
	Publisher    string        `json:"publisher"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
}
