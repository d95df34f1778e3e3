//go:build e2e

// Package repositories_test publishes repositories with the real tools, for apt, dnf and pacman.
package repositories_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/operate/box/boxtest"
)

func TestMain(m *testing.M) { boxtest.Main(m) }
