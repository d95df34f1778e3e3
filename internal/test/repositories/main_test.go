//go:build e2e

// Package repositories_test publishes repositories with the real tools, for apt, dnf and
// pacman. Several of its tests generate their cases:
//
//   - A repository's life takes random steps through reprepro, aptly, repo-add and publish,
//     and compares what apt and pacman install with a model.
//   - The tests of honest machines draw a machine with its architectures, locale, sources,
//     mirrors, proxies and settings. They run ordinary commands on two copies, of which one
//     has the install-time check. The exit status and the installed packages must be equal.
//   - The tests of unusual indexes generate indexes with folded, repeated and missing
//     fields. A thief signs them with a current, retired or future key, and withholds or
//     replays genuine files. No script of an unbuilt package may run, and an index without
//     evidence may have no influence.
//   - The tests of rpm dependencies generate spellings, and store them as nfpm and Tauri
//     do. rpmbuild must reject each spelling that reprosign refuses, and dnf and zypper
//     must misread each spelling that gets a warning.
package repositories_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/storetest"
)

func TestMain(m *testing.M) { storetest.Main(m) }
