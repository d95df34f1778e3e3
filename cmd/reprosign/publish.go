package main

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/publisher"
)

func (a *app) publishCommand() *cobra.Command {
	var s indexSigning
	var p publisher.Publication
	var output string
	var prune time.Duration
	cmd := &cobra.Command{
		Use:   "publish DIR [FILE…]",
		Short: "Publish packages in a small apt or pacman repository with a signed index",
		Long: `Add packages (.deb, .ddeb, .udeb or .pkg.tar.*) and their signatures (FILE.sig) to the repository in DIR, and have
its index signed, as reprosign index sign does. Clients see the new index only when it is signed, and all at once.

The directory is created if a package is added; for an empty repository, create it first. For the signer, a new
repository replaces the one before it. DIR may be a copy from an object store. The command refuses a copy that
lacks the last signed index, and names each package that leaves the index.

The index lists one version of each package. A new version replaces the old one; the old file stays, for clients
that still have the old index. --remove removes a package from the index and deletes its file. Use it for
packages that were withdrawn. If nothing is new, the index stays, unless half of the index's validity is over,
the policy has another validity or other certificates, or the evidence would not verify with the newest trust
file. A lower version is refused unless the admins exempt it. While the index lists a withdrawn package, the
command fails, also if nothing is new.

The command warns of listed files that DIR lacks. --prune deletes old files; their time counts from the first run
with --prune that finds them unlisted.

Each run also completes DIR/reprosign: evidence, trust file and withdrawals for machines that check packages.

If the command is interrupted or times out, the next run first publishes that index, or discards it if it is
refused.

For clients, with the index's certificate in FILE:
  deb [signed-by=FILE] https://repo.example.org/ SUITE main      in apt's sources.list
  [INDEX] and Server = https://repo.example.org/                 in pacman.conf
If the policy gives the index the member published_as, that replaces SUITE or INDEX.`,
		Example: `  reprosign publish /srv/apt hello_2.10-3_amd64.deb --suite stable
  reprosign publish /srv/apt --remove hello_2.10-3_amd64.deb`,
		Args: cobra.MinimumNArgs(1),
		PreRun: func(cmd *cobra.Command, _ []string) {
			if cmd.Flags().Changed("prune") {
				p.Prune = &prune
			}
		},
		RunE: a.do(func(ctx context.Context, args []string) error {
			c, err := a.indexClient(ctx, s)
			if err != nil {
				return err
			}
			defer c.Conn.Close()
			defer a.watchHealth(ctx, c.Conn)()
			p.Dir = args[0]
			p.Add = args[1:]
			p.Name = s.name
			result, err := c.Publish(ctx, p)
			if result == nil && err == nil {
				a.Hintf("%s lists these packages already; only the evidence for clients was updated, where necessary", args[0])
			}
			return errors.Join(a.printIndex(result, output), err)
		}),
	}
	cmd.Flags().StringArrayVar(&p.Remove, "remove", nil, "package file to remove; may be given several times")
	cmd.Flags().StringArrayVar(&p.Fields, "field", nil, "NAME=VALUE for the Release file, such as Origin=Example; later runs keep it; may be given several times")
	cmd.Flags().BoolVar(&p.Supersede, "supersede", false, "continue from DIR although a later index was signed, and undo the changes of that index")
	durationFlag(cmd, &prune, "prune", 0, "delete package files that no index has listed for this long, such as 7d")
	cmd.Flags().Lookup("prune").DefValue = "" // without the flag, nothing is deleted
	s.flags(cmd)
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, append(busSettings, "key", "trust")...)
	return cmd
}
