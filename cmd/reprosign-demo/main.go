// Command reprosign-demo runs the whole signing cycle on one machine: a software HSM, a
// coordinator with its own PostgreSQL and NATS, a signer, two witnesses, four rebuilders of
// four operators, and the dashboard. Each is a separate process with its own keys. The demo
// rebuilds and signs real releases, and then tries to cheat.
//
//	$ make demo                                # at a terminal, leaves the dashboard open; elsewhere, like --once
//	$ make demo ARGS=--once                    # exits, with status 0 only if everything verified
//	$ make demo ARGS=--once=false              # leaves the dashboard open, even without a terminal
//	$ make demo ARGS=--all                     # adds build environments and a Git tag
//	$ make demo ARGS='--once --dir /tmp/demo'  # writes the results to this directory
//
// It runs the same commands as users do, and finally prints five commands that you can try.
package main

import (
	"os"

	"github.com/reprosign/reprosign/internal/service/daemon"
)

func main() { os.Exit(daemon.Main(newCommand())) }
