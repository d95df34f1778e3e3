//go:build !linux

package main

import "github.com/spf13/cobra"

// installCommands returns no commands, because only Linux has apt and pacman.
func (*app) installCommands() []*cobra.Command { return nil }
