package main

import "github.com/reprosign/reprosign/internal/logwatch"

// Earlier names, until example_test.go no longer uses them.
var (
	monitorDefaults = logwatch.DefaultMonitor
	witnessDefaults = logwatch.DefaultWitness
)
