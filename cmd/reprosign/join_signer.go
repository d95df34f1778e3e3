package main

import (
	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/operate/setup"
)

func (*joinFlags) defineSigner(*cobra.Command) {}

func (*app) explainJoinedSigner(setup.Joined) {}

// prepareSigner reads what the flags of a signer name.
func (*app) prepareSigner(*joinFlags) error { return nil }
