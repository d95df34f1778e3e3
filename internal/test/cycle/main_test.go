// Package cycle_test takes releases, indexes and approvals from the request to the signature.
package cycle_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/operate/box/boxtest"
)

func TestMain(m *testing.M) { boxtest.Main(m) }
