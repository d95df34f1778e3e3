// Package invocation writes the reprosign commands that messages advise, so that a person can paste them into a shell.
package invocation

import (
	"slices"

	"github.com/reprosign/reprosign/internal/base/words"
)

const program = "reprosign"

// Invocation says how the person has called reprosign. The zero value stands for a call without --config.
type Invocation struct {
	Config string // the value of --config
}

// Here returns a command for the same person on this machine. The command keeps the configuration file,
// because it could otherwise address another installation.
func (i Invocation) Here(args ...string) string {
	if i.Config != "" {
		args = slices.Concat([]string{"--config", i.Config}, args)
	}
	return commandLine(args)
}

// Elsewhere returns a command for another person or machine, which has its own configuration file.
func (Invocation) Elsewhere(args ...string) string { return commandLine(args) }

func commandLine(args []string) string {
	return words.Shell(slices.Concat([]string{program}, args)...)
}
