package observe_test

import (
	"context"
	"fmt"

	"github.com/reprosign/reprosign/internal/service/observe"
)

// Serve health checks while the work of a process runs.
func Example() {
	err := observe.Run(context.Background(), observe.Options{Listen: "127.0.0.1:0"}, func(_ context.Context, ready func()) error {
		ready()
		fmt.Println("working")
		return nil
	})
	fmt.Println(err)
	// Output:
	// working
	// <nil>
}
