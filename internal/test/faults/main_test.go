//go:build e2e

// Package faults_test kills, restarts and cuts off the parties of an installation.
package faults_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/operate/box/boxtest"
)

func TestMain(m *testing.M) { boxtest.Main(m) }
