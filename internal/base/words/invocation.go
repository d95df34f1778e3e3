package words

import "slices"

// This file formats the reprosign commands that messages suggest, so that a user can paste
// them into a shell.

const program = "reprosign"

// Invocation describes how the user has called reprosign. The zero value stands for a call
// without --config.
type Invocation struct {
	Config string // the value of --config
}

// Here returns a command line for the same user on this machine. It repeats --config,
// because the command could otherwise act on another installation.
func (i Invocation) Here(args ...string) string {
	if i.Config != "" {
		args = slices.Concat([]string{"--config", i.Config}, args)
	}
	return commandLine(args)
}

// Elsewhere returns a command for another person or machine, which has its own configuration file.
func (Invocation) Elsewhere(args ...string) string { return commandLine(args) }

func commandLine(args []string) string {
	return Shell(slices.Concat([]string{program}, args)...)
}
