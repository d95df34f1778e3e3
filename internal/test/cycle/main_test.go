// Package cycle_test takes releases, indexes and approvals from the request to the signature.
package cycle_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/storetest"
)

func TestMain(m *testing.M) { storetest.Main(m) }
