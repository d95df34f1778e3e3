//go:build e2e

package upgrade_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/storetest"
)

func TestMain(m *testing.M) { storetest.Main(m) }
