package main

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestEveryCommandHasHelpWithAnExample(t *testing.T) {
	t.Parallel()
	a := &app{settings: defaultSettings()}
	root, err := a.root()
	testkit.Check(t, err)
	for _, group := range append(root.Commands(), root) {
		for _, c := range group.Commands() {
			if c.HasSubCommands() || !c.Runnable() {
				continue
			}
			if c.Short == "" || c.Example == "" || c.Args == nil {
				t.Errorf("%s lacks a summary, an example or a rule for its arguments", c.CommandPath())
			}
		}
	}
}
