package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
)

// options holds the command-line flags; see newCommand for their meanings.
type options struct {
	all   bool
	once  bool
	dir   string
	cache string
}

func newCommand() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "reprosign-demo",
		Short: "Run the whole signing cycle on this machine",
		Long: `Run the whole signing cycle on this machine.

Four rebuilders of four operators build the same releases. At least three must
get the same files before the HSM, here in software, signs them. Then the demo
tries to cheat. The dashboard stays open until you stop the demo.

The releases are a Go program, a program that nobody can reproduce, and a Debian
package. If this machine or Debian's mirror does not allow a part, the demo says
so and goes on. It stops at once if no sandbox works.

The results are in the directory --dir: artifacts/, signatures/, evidence/,
trust/, certificate.pgp, logs/ and summary.json. The Debian package is also in an
apt repository, repository/; the certificate of its index is repository.pgp.
Keys and database are in a directory below /tmp, which is deleted at the end.`,
		Args:          cobra.NoArgs,
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := o.openDir()
			if err != nil {
				return err
			}
			return run(cmd.Context(), newScreen(os.Stdout), dir, o)
		},
	}
	cmd.Flags().BoolVar(&o.all, "all", false, "also install build environments and release from a Git tag; takes a few minutes")
	cmd.Flags().BoolVar(&o.once, "once", false, "exit when done; status 0 only if everything verified")
	cmd.Flags().StringVar(&o.dir, "dir", "", "empty or new directory for the results (default: a temporary one)")
	cmd.Flags().StringVar(&o.cache, "cache", "", "directory that keeps compiled Go packages for later runs (default: none are kept)")
	return cmd
}

// openDir creates the directory for the results if necessary, and returns its path. An
// existing directory must be empty.
func (o options) openDir() (string, error) {
	if o.dir == "" {
		dir, err := os.MkdirTemp("", "reprosign-demo-results-")
		if err != nil {
			return "", fmt.Errorf("creating a directory for the results: %w", err)
		}
		return dir, nil
	}
	dir, err := filepath.Abs(o.dir)
	if err != nil {
		return "", fmt.Errorf("directory for the results: %w", err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil { //nolint:gosec // G301: nothing secret is put there
		return "", fmt.Errorf("directory for the results: %w", err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", fmt.Errorf("directory for the results: %w", err)
	}
	if len(entries) > 0 {
		return "", fmt.Errorf("directory %s is not empty; name a new one, so that the results of two runs do not mix", dir)
	}
	return dir, nil
}
