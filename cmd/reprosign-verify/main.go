// Command reprosign-verify is the small program for users' machines. It runs the checks of
// reprosign verify. On Linux it also hooks into apt and pacman, to check packages before
// they are installed.
//
//	$ reprosign-verify hello_2.10-3_amd64.deb hello.evidence.json --trust trust.json --operators 2
//
// It uses the same exit statuses as reprosign.
package main

import (
	"context"
	"os"

	"github.com/reprosign/reprosign/cmd/internal/console"
)

func main() {
	os.Exit(console.Main(func(ctx context.Context) int {
		return run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr)
	}))
}
