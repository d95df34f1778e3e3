//go:build e2e

package repositories_test

import (
	"os/exec"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
)

// packageManager is a program with which users upgrade their machines.
type packageManager struct {
	format policy.IndexFormat
	// start sets up a new machine. It is called once for each test case, and must be safe
	// for concurrent use.
	start func(t *testing.T, s machineSetup) userMachine
}

// machineSetup is the initial state of a user's machine. The machine must see all these
// paths at the same locations as the test.
type machineSetup struct {
	programs  string   // directory with reprosign-verify
	workspace string   // directory with the trust file and the packages
	sources   []source // in the order of their priority
	installed []string // package files

	// Only apt has these.
	deb822              bool // the sources are not in the one-line format
	globalKeys          bool // the keys are in trusted.gpg.d, and so count for all sources
	embeddedKeys        bool // the keys are in the sources themselves, which requires deb822
	compressedLists     bool
	foreignArchitecture bool              // dpkg also accepts i386
	files               map[string]string // further configuration, by paths below the root directory
	environment         []string          // lines that the shell of a Debian system runs before each script
}

// source is a repository. Its name is the suite for apt, with the component main.
type source struct {
	name, url string
	key       repositoryKey
	signed    signedPart
	snapshot  string // apt's option of that name, or empty
}

// signedPart is the part of a repository on which a package manager requires a signature.
type signedPart string

const (
	signedIndex    signedPart = "index"
	signedPackages signedPart = "packages" // only for pacman
	signedNothing  signedPart = "nothing"
)

// userMachine is a machine with a package manager.
type userMachine struct {
	shell func(script string) *exec.Cmd // with reprosign-verify in PATH
	root  string                        // where the test finds what was unpacked
	state string                        // for --state; empty for the default

	commands
}

// commands are the scripts with which a user runs a package manager.
type commands struct {
	update            string // gets the indexes
	interruptedUpdate string // ends before any hook sees them
	upgrade           string // installs all newer versions
	fullUpgrade       string // may also add, remove and downgrade packages
	install           string // is followed by names
	installFile       string // is followed by paths
	downloadOnly      string // a flag for fullUpgrade and install
}

// verifier returns the script that runs a command of reprosign-verify.
func (m userMachine) verifier(args ...string) string {
	if m.state != "" {
		args = append(args, "--state", m.state)
	}
	return "reprosign-verify " + words.Shell(args...)
}
