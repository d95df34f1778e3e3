//go:build long

// Package dist_test builds and installs the packages.
package dist_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/operate/box/boxtest"
)

func TestMain(m *testing.M) { boxtest.Main(m) }
