package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// rolesAnnotation is the flag annotation that lists the roles to which a flag applies.
const rolesAnnotation = "roles"

// defineRoleFlags calls define, and restricts the flags that it adds to cmd to the given
// roles, which are values of --role such as "rebuilder". [checkRoleFlags] enforces the
// restriction.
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

// checkRoleFlags returns a usage error if a flag was set that does not apply to role.
func checkRoleFlags(cmd *cobra.Command, role string) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if roles := f.Annotations[rolesAnnotation]; err == nil && roles != nil && !slices.Contains(roles, role) {
			err = failure.Usagef("--%s is not for a %s; it requires --role %s", f.Name, role, strings.Join(roles, " or "))
		}
	})
	return err
}
