package main

import "github.com/spf13/cobra"

// installCommands returns the commands that have apt and pacman check packages.
func (a *app) installCommands() []*cobra.Command { return nil }
