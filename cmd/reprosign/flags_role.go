package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/internal/base/failure"
)

const rolesAnnotation = "roles"

// defineRoleFlags marks the flags that define adds to a command as being only for some roles.
func defineRoleFlags(cmd *cobra.Command, define func(*cobra.Command), roles ...string) {
	before := map[string]bool{}
	cmd.Flags().VisitAll(func(f *pflag.Flag) { before[f.Name] = true })
	define(cmd)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !before[f.Name] {
			f.Usage = strings.Join(roles, ", ") + ": " + f.Usage
			_ = cmd.Flags().SetAnnotation(f.Name, rolesAnnotation, roles) // the flag exists
		}
	})
}

// checkRoleFlags refuses a flag that is only for other roles.
func checkRoleFlags(cmd *cobra.Command, role string) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if roles := f.Annotations[rolesAnnotation]; err == nil && roles != nil && !slices.Contains(roles, role) {
			err = failure.Usagef("--%s is not for a %s; it requires --role %s", f.Name, role, strings.Join(roles, " or "))
		}
	})
	return err
}
