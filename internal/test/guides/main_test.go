//go:build e2e

// Package guides_test runs the commands of the manual and the README.
package guides_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/operate/box/boxtest"
)

func TestMain(m *testing.M) { boxtest.Main(m) }
