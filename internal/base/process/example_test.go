package process_test

import (
	"context"
	"os"

	"github.com/reprosign/reprosign/internal/base/process"
)

// Run a program once.
func Example() {
	if err := process.Run(context.Background(), process.Streams{Stdout: os.Stdout}, "echo", "hello"); err != nil {
		panic(err)
	}
	// Output: hello
}
