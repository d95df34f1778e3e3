// Command reprosign-rebuilder is the program that an independent operator runs. It builds
// the releases that the coordinator opens, and signs the hashes of the results.
//
//	$ reprosign-rebuilder --config /etc/reprosign/rebuilder.toml
//	$ reprosign-rebuilder once --config rebuilder.toml
//
// The subcommand once builds the waiting releases, and exits. The settings are explained in
// deploy/config/rebuilder.toml.
package main

import (
	"os"

	"github.com/reprosign/reprosign/internal/service/daemon"
)

func main() { os.Exit(daemon.Main(newCommand(os.Environ()))) }
