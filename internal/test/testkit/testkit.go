// Package testkit has what tests of any package need: checking errors, waiting, finding
// files of the source tree, and skipping for a missing privilege. It has few dependencies,
// so that it adds little to the time that linking a test takes.
package testkit

import (
	"errors"
	"testing"
)

// Check ends the test if any of the errors is not nil.
func Check(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// Must returns value, and panics if err is not nil. Use it in a test's setup, where an
// error means that the test itself is broken.
func Must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
