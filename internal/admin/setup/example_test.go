package setup_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/admin/setup"
)

// The second call finds nothing left to make.
func Example() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	plan := setup.Plan{Files: []setup.File{{
		Path: filepath.Join(dir, "bus.pem"), What: "TLS key of the bus", Mode: 0o600,
		Make: func(context.Context) ([]byte, error) { return setup.NewBusKey("192.0.2.1") },
	}}}
	for range 2 {
		made, err := plan.Make(context.Background())
		fmt.Println(len(made), err)
	}
	// Output:
	// 1 <nil>
	// 0 <nil>
}
