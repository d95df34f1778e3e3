package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

func (a *app) initCommand() *cobra.Command {
	var o setup.InitOptions
	hsm := hsmFlags{quiet: true}
	var output string
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Install coordinator, signer, dashboard and one rebuilder on this machine",
		Long: `Install everything that signs packages on this machine: coordinator, signer, dashboard and one rebuilder, with their
keys, settings, database, message bus and a first policy. The command asks at the terminal for what the flags omit.

As root on a machine with systemd, the processes become services, with their settings in /etc/reprosign. Otherwise,
or with --dir, everything is in one directory, and reprosign run starts the processes.

With --repository the installation also signs the index of an apt or pacman repository, for reprosign publish or the hooks
of your repository's tool. The first rule is report, which accepts a repository as it is. --import-key uses the key that
your users trust already: for apt it signs the index, for pacman index and packages, and without a repository the files.

With --holder and --threshold, the NetHSM's unlock, backup and administrator passphrases are generated and sealed, so that
only several people together can use them (docs/operate/hsm.md). To continue after an interruption, add their --share.

Instead of a NetHSM, --hsm can name gpg-agent, which reaches OpenPGP cards such as a YubiKey, or a PKCS #11 device.
--certificate then uses a key that the device holds already, in the way of --import-key (docs/operate/other-devices.md).

On Debian the policy names Debian's archives, and its services snapshot.debian.org and buildinfos.debian.net. With them,
published packages are rebuilt in their recorded environments. --snapshots none declines both.

With one operator there is no quorum, so the policy is marked as insecure. The command says what else is weak, and what
to type next. --dry-run lists the files and processes.

Run it again after an interruption: it continues. If nothing is missing, it changes nothing. Until the device has
a signing key, flags can correct its address and TLS fingerprint, and the user id and type of the key.`,
		Example: `  reprosign init
  reprosign init --name log.example.org --user-id 'Example <packages@example.org>' --hsm https://192.168.1.1
  gpg --export-secret-keys FINGERPRINT | reprosign init --name log.example.org --user-id Example --hsm software --repository apt --import-key /dev/stdin
  gpg --export FINGERPRINT | reprosign init --name log.example.org --hsm gpg-agent --certificate /dev/stdin
  reprosign init --name test --user-id Test --hsm software --dir ./reprosign --dry-run`,
		Args: cobra.NoArgs,
		RunE: a.do(func(ctx context.Context, _ []string) error {
			return a.withResult(output, func() (any, error) {
				if o.Seal = hsm.holders.given(); o.Seal { // a mistake is found before anything is created
					group, err := a.holderGroup(hsm.holders, sealed.Group{})
					if err != nil {
						return nil, err
					}
					hsm.group = &group
				}
				o.PIN = hsm.pin != ""
				installer := a.installer(hsm)
				installer.Created = func([]setup.File) {} // --dry-run and -o json list them
				in, outcome, err := installer.Init(ctx, o)
				if err != nil {
					return nil, err
				}
				if urls := in.Services.URLs(); len(urls) > 0 && len(outcome.Missing) > 0 {
					a.hint("to rebuild published Debian packages, publishers and rebuilders download from %s; reprosign policy edit --snapshots none ends that", strings.Join(urls, " and "))
				}
				if o.DryRun {
					a.printPlan(in.Place, outcome)
					a.printKeyFiles(in, outcome)
				} else {
					err = a.explainInstallation(in, outcome)
				}
				return planDocumentOf(outcome), err
			})
		}),
	}
	flags := cmd.Flags()
	flags.StringVar(&o.Answers.Name, "name", "", "host name by which the log is known, such as log.example.org")
	flags.StringVar(&o.Answers.UserID, "user-id", "", "owner of the signing key, as users see it: Name <address>")
	flags.StringVar(&o.Answers.HSM, "hsm", "", "https URL of a NetHSM, gpg-agent[:SOCKET], a pkcs11: URI, or software for a simulated HSM that protects nothing")
	flags.StringVar(&o.Answers.Suite, "suite", "", "name of the first suite (default stable)")
	flags.StringVar(&o.Answers.HSMTrust, "hsm-trust", "", "how to authenticate the NetHSM: sha256: and the digest of its TLS certificate")
	flags.StringVar(&o.Answers.Address, "address", "", "IP address of this machine for bus and dashboard (default 127.0.0.1, which others cannot reach)")
	keyTypeFlag(cmd, &o.Answers.KeyType)
	hsm.deviceFlags(cmd)
	hsm.holders.define(cmd)
	hsm.shares.define(cmd)
	secretFileFlag(cmd, &hsm.pin, "hsm-pin", "file with the PIN or passphrase for gpg-agent or PKCS #11 (default: ask at the terminal)")
	flags.StringVar(&o.Answers.Repository, "repository", "", "sign the index of a repository too: "+setup.RepositoryChoices()+" (default none)")
	flags.StringVar(&o.Answers.Rule, "rule", "", ruleHelp)
	flags.StringVar(&o.Answers.PublishedAs, "published-as", "", publishedAsHelp+" (default for pacman the suite's name)")
	flags.BoolVar(&o.Answers.Shared, "shared", false, "let one key sign both files and index; for pacman, --import-key includes this")
	serviceFlags(cmd, &o.Answers.Services, " (default debian)")
	importFlags(cmd, &o.Import)
	heldKeyFlag(cmd, &o.Import)
	flags.StringVar(&o.Dir, "dir", "", "directory for everything (default /etc/reprosign and systemd services for root, otherwise ./reprosign)")
	flags.BoolVar(&o.DryRun, "dry-run", false, "show what would be created, and create nothing")
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

// serviceFlags defines the flags that name services for Debian's archives.
func serviceFlags(cmd *cobra.Command, s *setup.DebianServices, usual string) {
	cmd.Flags().StringVar(&s.Snapshots, "snapshots", "", "snapshots of Debian's archives: debian, none, or a URL with the directories debian and debian-security"+usual)
	cmd.Flags().StringVar(&s.Buildinfo, "buildinfo", "", "pool of Debian's .buildinfo files: debian, none or a URL (default as --snapshots, unless that is a URL)")
}
