// Package upgrade_test runs today's code on what released versions stored.
package upgrade_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/box/boxtest"
)

func TestMain(m *testing.M) { boxtest.Main(m) }
