package evidencedir

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
)

func TestOrderedFilesBehaveAsSets(t *testing.T) {
	const size = 5
	filesOf := func(bits int) (files sortedSet) {
		for i := range byte(size) {
			if bits>>i&1 == 1 {
				files = append(files, attest.Digest{i})
			}
		}
		return files
	}
	for a := range 1 << size {
		for b := range 1 << size {
			x, y := filesOf(a), filesOf(b)
			if both := filesOf(a | b); !slices.Equal(x.union(y), both) || !slices.Equal(newSortedSet(slices.Concat(x, y)), both) {
				t.Errorf("the union of %05b and %05b is wrong", a, b)
			}
			if !slices.Equal(x.without(y), filesOf(a&^b)) {
				t.Errorf("%05b without %05b is wrong", a, b)
			}
		}
	}
}
