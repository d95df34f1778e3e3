// Command reprosign-demo runs the whole signing cycle on one machine: an HSM in
// software, a coordinator with its own PostgreSQL and NATS, a signer, two witnesses,
// four rebuilders of four operators, and the dashboard. Each is a separate process with
// its own keys. The demo has real releases rebuilt and signed, and then tries to cheat.
//
//	$ make demo                                # at a terminal, leaves the dashboard open; elsewhere, like --once
//	$ make demo ARGS=--once                    # exits, with status 0 only if everything verified
//	$ make demo ARGS=--once=false              # leaves the dashboard open, even without a terminal
//	$ make demo ARGS=--all                     # adds build environments and a Git tag
//	$ make demo ARGS='--once --dir /tmp/demo'  # writes the results to this directory
//
// It uses the same commands as people do, and ends with five that you can try.
package main

import (
	"os"

	"github.com/reprosign/reprosign/internal/service/program"
)

func main() { os.Exit(program.Main(newCommand())) }
