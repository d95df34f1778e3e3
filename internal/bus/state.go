package bus

import "slices"

// State is a release's place in the signing cycle.
type State string

// The states of a release (docs/design/states.md).
const (
	// StateQueued is the state of a request that has no release yet. Its digest stands for
	// the release's id.
	StateQueued    State = "queued"
	StateBuilding  State = "building"
	StateAgreed    State = "agreed" // decided by the signer, not yet under a checkpoint
	StateLogged    State = "logged"
	StateSigned    State = "signed"
	StateHeld      State = "held" // more dissent than the suite allows; the deadline ends it
	StateConflict  State = "conflict"
	StateExpired   State = "expired"
	StateWithdrawn State = "withdrawn"
	// StateStolen is only shown, never stored: the release is signed, or logged for good,
	// but it needed a key that is declared stolen, and no other release has confirmed its
	// files.
	StateStolen State = "stolen"
)

// Decided reports whether a release in this state has a logged or loggable
// decision, so that its digests may be shown once it is logged.
func (s State) Decided() bool { return s == StateAgreed || s == StateLogged || s == StateSigned }

// stateOrder is the order of the states that every signed release passes.
var stateOrder = []State{StateBuilding, StateAgreed, StateLogged, StateSigned}

// Reached reports whether state equals wanted, or comes after it in the order building,
// agreed, logged, signed.
func Reached(state, wanted State) bool {
	i := slices.Index(stateOrder, wanted)
	return state == wanted || i >= 0 && slices.Index(stateOrder, state) > i
}
