package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/publisher"
)

func (a *app) indexSignCommand() *cobra.Command {
	var s indexSigning
	var output string
	cmd := &cobra.Command{
		Use:   "sign FILE",
		Short: "Request signatures for an index, and write them",
		Long: `Have a repository index signed. FILE is a Release file or a pacman database. The lists that a Release file
names must be there too. The signer signs the index only if its packages meet the rule of the index.

For a Release file, the command writes InRelease, Release.gpg and InRelease.evidence.json into the same
directory. For a database it writes files with the same name and the endings .sig and .evidence.json. It first
verifies signatures and evidence against the pinned policy of --trust. Old signatures stay until all new files
are complete.

A files database beside the database (NAME.files) is signed too. It must list the same packages. If NAME.db or
NAME.files is a link to the signed file, its signature is also written under the name that pacman asks for.

If the file was signed before, and the policy has other certificates for it now or its evidence would not verify
with the newest trust file, the command replaces the file by one with the same packages and other bytes, and has
that signed.

If the command is interrupted or times out, the index may still be signed. Run it again on the same file.

If packages are not decided yet, the command fails with exit status 3. With --wait it waits for them.`,
		Example: `  reprosign index sign dists/bookworm/Release
  reprosign index sign core.db.tar.gz --wait --timeout=2h`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			return a.withIndex(ctx, args[0], s, output, (*publisher.Client).CheckAndSignIndex)
		}),
	}
	s.flags(cmd)
	outputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, append(busSettings, "key", "trust")...)
	return cmd
}
