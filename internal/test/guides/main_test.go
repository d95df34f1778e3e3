//go:build e2e

// Package guides_test runs the commands of the manual and the README.
package guides_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
)

func TestMain(m *testing.M) { postgrestest.Main(m) }
