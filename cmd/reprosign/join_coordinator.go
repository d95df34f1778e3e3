package main

import (
	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/operate/setup"
)

func (*joinFlags) defineCoordinator(*cobra.Command) {}

func (*app) explainJoinedCoordinator(setup.Joined) {}
