// Command reprosign-signer decides which releases may be signed, and has the
// hardware security module sign them. It connects only to the message bus and to
// that device.
//
//	$ reprosign-signer --config /etc/reprosign/signer.toml
//
// The settings are explained in deploy/config/signer.toml.
package main

import (
	"os"

	"github.com/reprosign/reprosign/internal/service/program"
)

func main() { os.Exit(program.Main(newCommand(os.Environ()))) }
