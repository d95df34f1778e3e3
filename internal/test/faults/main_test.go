//go:build e2e

// Package faults_test kills, restarts and cuts off the parties of an installation.
package faults_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/storetest"
)

func TestMain(m *testing.M) { storetest.Main(m) }
