package main

import (
	"testing"

	"github.com/reprosign/reprosign/internal/service/about/abouttest"
)

func TestHelpGroupsLongListsOfFlags(t *testing.T) {
	t.Parallel()
	abouttest.WantShortGroups(t, newCommand(nil))
}
