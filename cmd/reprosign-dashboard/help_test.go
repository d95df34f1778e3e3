package main

import (
	"testing"

	"github.com/reprosign/reprosign/internal/service/program/about/abouttest"
)

func TestLongListsOfFlagsAreGrouped(t *testing.T) {
	t.Parallel()
	abouttest.WantShortGroups(t, newCommand(nil))
}
