// Command reprosign is the tool for publishers, admins and verifiers. It submits
// releases, waits for them, verifies evidence offline, and makes policies and keys.
//
//	$ reprosign submit --suite stable --source hello --version 2.10-3 --arch amd64 --recipe hello.json --wait
//	$ reprosign verify hello_2.10-3_amd64.deb hello.evidence.json --trust trust.json
//
// Results are printed on standard output, and everything else on standard error.
// `reprosign help exit-codes` lists the exit statuses.
package main

import (
	"context"
	"os"

	"github.com/reprosign/reprosign/cmd/internal/console"
)

func main() {
	os.Exit(console.Main(func(ctx context.Context) int {
		return run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr, os.Environ())
	}))
}
