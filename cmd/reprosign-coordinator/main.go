// Command reprosign-coordinator opens releases, collects votes, maintains the evidence log,
// and moves every release through the signing cycle.
//
//	$ reprosign-coordinator --config /etc/reprosign/coordinator.toml
//
// If its settings name no database or no message bus, it runs a private one in its state
// directory. The settings are explained in deploy/config/coordinator.toml.
package main

import (
	"os"

	"github.com/reprosign/reprosign/internal/service/daemon"
)

func main() { os.Exit(daemon.Main(newCommand(os.Environ()))) }
