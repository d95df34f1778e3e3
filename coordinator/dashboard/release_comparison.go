package dashboard

import (
	"context"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// compareFiles returns the [pkgstatus.Comparison] of each file, in the same order. A
// comparison says whether two builds confirm a decided file: a policy may let a single
// build suffice, and such a file is signed but not reproduced.
func (b *Board) compareFiles(ctx context.Context, files []coordinator.PackageView) ([]pkgstatus.Comparison, error) {
	ids := make([]attest.Digest, len(files))
	for i, f := range files {
		ids[i] = f.Release
	}
	compared, err := b.reader.Reproductions(ctx, ids)
	all := make([]pkgstatus.Comparison, len(files))
	for i, f := range files {
		all[i] = compared[f.Release].OfFile(f.File)
	}
	return all, err
}

func lookOfComparison(c pkgstatus.Comparison) look {
	switch c {
	case pkgstatus.Reproduced:
		return look{"equal", "reproduced", "good"}
	case pkgstatus.NotReproduced:
		return look{"unequal", "not reproduced", "notice"}
	case pkgstatus.PartlyCompared:
		return look{"gap", "partly compared", "calm"}
	default:
		return look{"gap", "built once, not compared", "calm"}
	}
}

// isUnconfirmed reports whether a logged or signed release needs a warning because not all
// its files were reproduced. It is false if c is unknown, and in other states, where a
// withdrawal or a stolen key matters more.
func isUnconfirmed(state bus.State, c pkgstatus.Comparison) bool {
	return c != "" && c != pkgstatus.Reproduced && (state == bus.StateLogged || state == bus.StateSigned)
}

// toneOf returns the style class for the color of a release: that of its comparison if that
// is a warning, and otherwise that of its state.
func toneOf(state bus.State, c pkgstatus.Comparison) string {
	if isUnconfirmed(state, c) {
		return lookOfComparison(c).Tone
	}
	return lookOfState(state).Tone
}

// wordsOf returns the state of a release in words, with its comparison if that is a warning.
func wordsOf(state bus.State, c pkgstatus.Comparison) string {
	if isUnconfirmed(state, c) {
		return lookOfState(state).Word + "; " + lookOfComparison(c).Word
	}
	return lookOfState(state).Word
}
