//go:build long

// Package dist_test builds and installs the packages.
package dist_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
)

func TestMain(m *testing.M) { postgrestest.Main(m) }
