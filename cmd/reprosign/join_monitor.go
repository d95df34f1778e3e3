package main

import (
	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/operate/setup"
)

func (*joinFlags) defineMonitor(*cobra.Command) {}

func (*app) explainJoinedMonitor(setup.Joined) {}
