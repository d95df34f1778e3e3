package testkit

import "go.uber.org/goleak"

// IgnoreFinalizers keeps goleak from reporting the runtime's goroutine for finalizers. The runtime
// lists that goroutine while a finalizer runs, which on a busy machine can outlast all tries of goleak.
func IgnoreFinalizers() goleak.Option {
	return goleak.IgnoreAnyFunction("runtime.runFinalizers")
}
