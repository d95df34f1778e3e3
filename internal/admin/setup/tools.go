package setup

import (
	"errors"
	"fmt"
	"runtime"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/process"
)

// Tools describes this machine's build tools, and the package archives of its distribution.
type Tools struct {
	Architecture string // as Debian calls it
	Go           string // path of the go command; empty if there is none
	Debian       bool   // whether it has the tools for Debian packages
	// Archives is empty if [DebianRelease] finds no Debian release.
	Archives []policy.Archive
}

// findTools detects the [Tools] of this machine.
func findTools() (Tools, error) {
	t := Tools{Architecture: packaging.Architecture(runtime.GOARCH), Go: process.Find("go"), Debian: process.Find("dpkg-buildpackage") != ""}
	codename, err := DebianRelease()
	if errors.Is(err, ErrNoDebian) {
		return t, nil
	}
	if err == nil {
		t.Archives, err = DebianArchives(codename)
	}
	if err != nil {
		return t, fmt.Errorf("finding the archives of this machine's distribution: %w", err)
	}
	return t, nil
}
