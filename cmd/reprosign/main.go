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
	"os/signal"
	"syscall"

	"github.com/reprosign/reprosign/internal/base/failure"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the program at once
	code := run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr, os.Environ())
	if code != failure.OK && ctx.Err() != nil {
		code = failure.Interrupted
	}
	stop()
	os.Exit(code)
}
