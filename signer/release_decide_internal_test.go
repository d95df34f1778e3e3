package signer

import (
	"strconv"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// allBut is a log that has decided every name but one.
type allBut string

func (missing allBut) DecidedFile(_, name string) (attest.Digest, bool) {
	return attest.Digest{}, name != string(missing)
}

func TestLoggedNamesAreForgottenOnlyWhenNoEarlierViewOfTheLogIsInUse(t *testing.T) {
	artifacts := make(attest.Artifacts, sweepEvery)
	for i := range artifacts {
		artifacts[i].Name = strconv.Itoa(i)
	}
	for inUse, want := range map[bool]int{true: len(artifacts), false: 1} {
		p := &pending{names: map[suiteName]reservation{}}
		end := p.begin(allBut("0"))
		testkit.Check(t, p.reserve("stable", "source", "1.0", artifacts, 1))
		if !inUse {
			end()
		}
		p.begin(allBut("0"))()
		if len(p.names) != want || p.reserve("stable", "another source", "1.0", artifacts[:1], 2) == nil {
			t.Errorf("earlier view in use: %t; %d names are left, want %d with the one that is not logged", inUse, len(p.names), want)
		}
	}
}
