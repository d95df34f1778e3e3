//go:build bench

// Package load_test measures an installation under load.
package load_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
)

func TestMain(m *testing.M) { postgrestest.Main(m) }
