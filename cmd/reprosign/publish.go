package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

func (a *app) publishCommand() *cobra.Command {
	var signFlags indexSignFlags
	var change publish.Change
	var output string
	var prune time.Duration
	var yes bool
	cmd := &cobra.Command{
		Use:   "publish DIR|--remote REMOTE [FILE…]",
		Short: "Publish packages in a signed repository for apt, dnf, zypper or pacman",
		Long: `Add packages (.deb, .ddeb, .udeb, .rpm or .pkg.tar.*) and their signatures (FILE.sig) to the repository in DIR, and
have its index signed. Clients see the new index only when it is signed, and all at once.

The directory is created when you add a package; for an empty repository, create it yourself first. The command
prints what changes for clients, such as app: 1.0 -> 1.1 (amd64).

With --remote, the repository is in a bucket or in a Git branch, and all arguments are files. The command needs rclone
or git. It continues the index that is served there, without the withdrawn packages, and downloads no old packages.
It gets the signer's verdict on all indexes and uploads the new packages before it has anything signed. If an earlier
job died after its index was signed, the command also lists the packages which that job has uploaded. Several jobs
may run at the same time.

Debs and rpms can share DIR, and each kind gets its own index. An rpm package gets the signature of its release on
its way into DIR; your file stays as it is. A package that you have signed with another program keeps its signature.

The signer tracks one repository per index, so the command refuses a DIR that lacks the last signed index. A new
directory is accepted if you pass or replace each package that this index lists. To undo the index on purpose,
pass --supersede.

--restore brings a lost, outdated or damaged DIR back to what the last signed index lists, without the withdrawn
packages. It downloads the missing files from the server. If the server does not have a file, nothing is signed:
pass the file or a directory that contains it, or leave it out with --remove. Anybody with a publisher's key can have
an index signed, so the command first shows how that index differs from the index in DIR. You must confirm, at a
terminal or with --yes, if DIR has no index, if a field changes, if the newest version of a package disappears without
an admin's signature, or if a pre-release comes in.

In a directory, a new version by default replaces the old version in the index. For apt and rpm, --keep lists the
newest versions of each package instead, and later runs remember the number. The newest version of each major version
then stays too, and so does each version that a listed package needs. A file that leaves the index stays in DIR for
clients that still have the old index. Lowering the newest version requires the admins; see reprosign rollback.

The command fails unless the packages that you pass, or higher versions of their major versions, are listed. If a
release has dropped its rpm or its deb while the index lists an older one, it publishes the rest and then fails.

If --field changes Origin, Label, Codename or the default priority, apt stops on every machine until its user confirms
the change. That requires --yes, and so does giving up a component or a name that clients may use.
If DIR has the apt index of another tool, the command prints how to replace that
index without a change for its clients.

--remove removes one package file from the index and deletes it. Use it for packages that were withdrawn: as long as
the index lists a withdrawn package, the command fails, even if you add nothing. If you remove a deb, and the same
release stays listed as an rpm, or the reverse, a warning gives the command that removes it there too.

If no package has changed, the index is usually left as it is. It is signed again if half of its validity has
passed, if the policy sets a different validity or different certificates, or if its evidence would not verify with
the newest trust file.

The command warns if the index lists a file that is missing from DIR. --prune deletes files that have been out of
the index for the given time. That time starts at the first run with --prune that finds a file unlisted.
Files that are due are deleted first, so --prune 0 also works on a full disk.

Each run also updates DIR/reprosign, which contains the evidence, the trust file and the withdrawals for machines
that check packages at install time.

If the command is interrupted or times out, the next run first publishes the unfinished index, or discards it if the
signer refuses it.

For clients, with the index's certificate in FILE:
  deb [signed-by=FILE] https://repo.example.org/ SUITE main      in apt's sources.list
  [INDEX] and Server = https://repo.example.org/                 in pacman.conf
If the policy sets published_as for the index, use that value in place of SUITE or INDEX. For dnf and zypper,
reprosign trust export --url writes a .repo file.`,
		Example: `  reprosign publish /srv/apt hello_2.10-3_amd64.deb --suite stable --keep 5
  reprosign publish /srv/packages dist/*.deb dist/*.rpm
  reprosign publish --remote store:packages/apt dist/*.deb dist/*.rpm --prune 7d
  reprosign publish --remote 'git+https://github.com/example/hello#gh-pages:packages' dist/*.deb
  reprosign publish /srv/apt --remove hello_2.10-3_amd64.deb
  reprosign publish /srv/apt --restore`,
		Args: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("remote") {
				return cobra.MinimumNArgs(1)(cmd, args)
			}
			_, err := remote.Parse(change.Remote)
			return err
		},
		PreRun: func(cmd *cobra.Command, _ []string) {
			// --prune 0 deletes files at once, so only a nil change.Prune can mean
			// that the flag is absent.
			if cmd.Flags().Changed("prune") {
				change.Prune = &prune
			}
		},
		RunE: a.runE(func(ctx context.Context, args []string) error {
			c, err := a.indexClient(ctx, signFlags)
			if err != nil {
				return err
			}
			defer c.Conn.Close()
			defer a.watchHealth(ctx, c.Conn)()
			// The arguments are the files to add. Without --remote, the directory of the
			// repository comes first.
			change.Add = args
			if change.Remote == "" {
				change.Dir = args[0]
				change.Add = args[1:]
			}
			change.Name = signFlags.name
			change.Confirm = a.confirmFunc(yes)
			change.AcceptsLosses = yes
			// Run reports no result if no index needed a change.
			hasResult := false
			printer := indexPrinter{app: a, output: output}
			defer printer.flush()
			err = publish.Run(ctx, c, change, func(result *signindex.Result) error {
				hasResult = true
				return printer.print(result)
			})
			switch {
			case hasResult || err != nil:
			case change.Remote != "":
				a.Donef("%s needs no new index; only the evidence for clients was updated, where necessary", change.Remote)
			default:
				a.Donef("%s lists these packages already; only the evidence for clients was updated, where necessary", change.Dir)
			}
			return err
		}),
	}
	cmd.Flags().StringVar(&change.Remote, "remote", "", "`address` of the repository in place of DIR: a bucket of rclone as NAME:PATH, or a branch as git+URL#BRANCH:PATH")
	cmd.Flags().StringArrayVar(&change.Remove, "remove", nil, "package file to remove; may be given several times")
	cmd.Flags().StringArrayVar(&change.Fields, "field", nil, "NAME=VALUE for the Release file, such as Origin=Example; later runs keep it; may be given several times")
	cmd.Flags().StringVar(&change.Keep, "keep", "", "list the newest `N` versions of each deb or rpm, or all; later runs remember it (in a new repository 1, or 5 with --remote)")
	cmd.Flags().BoolVar(&yes, "yes", false, "accept the changes that need a confirmation, and do not ask at a terminal")
	cmd.Flags().BoolVar(&change.Supersede, "supersede", false, "continue from DIR even if it lacks the last signed index, and undo the changes of that index")
	cmd.Flags().BoolVar(&change.Restore, "restore", false, "first bring DIR back to what the last signed index lists, with files from the server")
	durationFlag(cmd, &prune, "prune", 0, "delete package files that no index has listed for this long, such as 7d")
	cmd.Flags().Lookup("prune").DefValue = "" // without the flag, nothing is deleted
	signFlags.define(cmd)
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, append(busSettings, "key", "trust")...)
	return cmd
}
