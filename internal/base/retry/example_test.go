package retry_test

import (
	"context"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/internal/base/retry"
)

// Repeat a call until it succeeds.
func Example() {
	attempts := 0
	try := func() bool { attempts++; return attempts == 3 }

	pauses := retry.Pauses{First: time.Millisecond, Longest: time.Second}
	for !try() {
		if err := pauses.Wait(context.Background()); err != nil {
			panic(err)
		}
	}
	fmt.Println(attempts, "attempts")
	// Output: 3 attempts
}
