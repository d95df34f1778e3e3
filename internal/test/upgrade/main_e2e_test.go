//go:build e2e

package upgrade_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/box/boxtest"
)

func TestMain(m *testing.M) { boxtest.Main(m) }
