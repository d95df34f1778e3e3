package main

import (
	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/operate/setup"
)

func (*joinFlags) defineBus(*cobra.Command) {}

func (*app) explainJoinedBus(setup.Joined) {}
