package main

import (
	"fmt"

	"github.com/spf13/cobra"
)

// overview is what reprosign --help prints: the everyday commands, on one screen.
const overview = `Submit, follow and verify releases that are signed by quorum

Usage:
  reprosign COMMAND [flags]

Everyday commands:
  build               Build a project twice here, and show what differs
  submit              Have a release rebuilt and signed
  list, status        List the releases, or show the state of one
  explain             Explain why a package is not published yet
  publish             Put signed packages into an apt, rpm or pacman repository
  verify              Verify files and their evidence, offline
  rollback, withdraw  Take a bad version back, or stop a release
  init, run           Create an installation on this machine, and run it
  invite, join        Add another machine or operator
  policy              Show, change or renew the policy: who may do what
  countersign         Sign what another admin has sent you
  doctor              Report what is wrong or expires soon, and what to do
  backup, restore     Back up the installation, or restore it

"reprosign help all" lists all commands; "reprosign help COMMAND" explains one.
Messages cite the manual as docs/...; it is in /usr/share/doc/reprosign/docs.
`

// shortenHelp makes the overview the help of the root command. Its full help becomes the topic "all".
func shortenHelp(root *cobra.Command) {
	all := &cobra.Command{Use: "all", Hidden: true}
	root.AddCommand(all)
	printFull := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		switch cmd {
		case root:
			fmt.Fprint(cmd.OutOrStdout(), overview)
		case all:
			// cobra adds these flags only to the command that it runs or describes.
			root.InitDefaultHelpFlag()
			root.InitDefaultVersionFlag()
			printFull(root, args)
		default:
			printFull(cmd, args)
		}
	})
}
