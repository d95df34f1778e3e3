package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

func (a *app) initCommand() *cobra.Command {
	var o setup.InitOptions
	hsm := hsmFlags{quiet: true}
	var output string
	var dashboard dashboardChoice
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Install coordinator, signer, dashboard and one rebuilder on this machine",
		Long: `Install everything that signs packages on this machine: coordinator, signer, dashboard and one rebuilder, with their
keys, settings, database, message bus and a first policy. The command asks at the terminal for what the flags omit.

As root on a machine with systemd, the processes become services, with their settings in /etc/reprosign. Otherwise,
or with --dir, everything is in one directory, and reprosign run starts the processes.

--address opens only the bus to other machines. The dashboard has no login, and its build logs can quote your source,
so it listens on 127.0.0.1 unless you pass --public-dashboard.

With --repository the installation also signs the index of a repository, for reprosign publish or the hooks of your
repository's tool. rpm is for dnf and zypper, and apt,rpm makes both indexes. An index starts with the rule all,
which allows only packages that were rebuilt. With --import-key it starts with report, which accepts your existing packages.

With --tag-key the first suite releases the tarballs, debs and rpms of Git tags that this key has signed. The flag
includes --confirmed-builds, and the index starts with the rule all. A new key for the files is of type rsa4096,
because it also signs rpm headers.

--import-key uses the key that your users already trust. For apt, that key signs the index. With pacman or rpm, it
signs the indexes and the packages. Without --repository, it signs the released files.

With --confirmed-builds your CI builds each release, this machine rebuilds it, and only identical files are signed
(docs/start/adopt.md).

With --holder and --threshold, the NetHSM's unlock, backup and administrator passphrases are generated and sealed, so that
only several people together can use them (docs/operate/hsm.md). To continue after an interruption, add their --share.

Instead of a NetHSM, --hsm can name a PKCS #11 device, or gpg-agent for OpenPGP cards such as a YubiKey
(docs/operate/other-devices.md). It can also name a program that signs with Vault, OpenBao or a cloud's key service
(docs/operate/key-services.md). To use a key that is already on the device, pass --certificate instead of --import-key.

With --hsm none this machine gets neither signer nor rebuilder, and never has access to the HSM. Both join from their
own machines with reprosign join, and the first signer creates the signing keys (docs/operate/signers.md).

With --database the command creates roles, database and tables on your PostgreSQL server (docs/operate/database.md). It
does not store the admin's password. With --bus the processes use one NATS server, or a cluster of at least three. These
need not run yet: reprosign join --role bus sets them up.

On Debian the policy names Debian's archives, and the services snapshot.debian.org and buildinfos.debian.net. These
services let rebuilders rebuild a published package in the environment of its original build. --snapshots none turns
both services off.

With one operator there is no quorum, so the policy is marked as insecure. The command says what else is weak, and what
to type next. --dry-run lists the files and processes.

If the command is interrupted, run it again, and it continues. If the installation is complete, it changes nothing.
As long as the device has no signing key, you can still pass flags to correct the device's address and TLS
fingerprint, or the key's user id and type.`,
		Example: `  reprosign init
  reprosign init --name log.example.org --user-id 'Example <packages@example.org>' --hsm https://192.168.1.1
  reprosign init --name log.example.org --user-id Example --hsm software --address rs.example.org --repository apt --tag-key widget=me.pub
  gpg --export-secret-keys FINGERPRINT | reprosign init --name log.example.org --user-id Example --hsm software --repository apt --import-key /dev/stdin
  gpg --export FINGERPRINT | reprosign init --name log.example.org --hsm gpg-agent --certificate /dev/stdin
  reprosign init --name log.example.org --hsm 'program:/usr/lib/reprosign/aws-kms --region eu-central-1' --hsm-pin credentials
  reprosign init --name log.example.org --hsm none --database admin.dsn --bus tls://bus.example.org:4222 --bus-ca ca.pem
  reprosign init --name test --user-id Test --hsm software --dir ./reprosign --dry-run`,
		Args: cobra.NoArgs,
		RunE: a.runE(func(ctx context.Context, _ []string) error {
			o.Answers.Dashboard = dashboard.visibility()
			return a.withResult(output, func() (any, error) {
				if err := a.readHolders(&hsm); err != nil {
					return nil, err
				}
				o.Seal = hsm.holders.given()
				o.PIN = hsm.pin != ""
				installer := a.installer(hsm)
				installer.Created = func([]setup.File) {} // --dry-run and -o json list them
				showAdvice := a.postponeAdvice(&installer)
				defer showAdvice() // after the result, and even if an error follows
				in, outcome, err := installer.Init(ctx, o)
				if err != nil {
					return nil, err
				}
				if o.DryRun {
					a.printPlan(in.Place, outcome)
					a.printKeyFiles(in, outcome)
				} else {
					err = a.explainInstallation(in, outcome, o.Database)
				}
				// outcome.Missing has the files that did not exist before this run. It is
				// empty if the installation was already complete.
				if urls := in.Services.URLs(); len(urls) > 0 && len(outcome.Missing) > 0 {
					a.Notef("to rebuild published Debian packages, publishers and rebuilders download from %s; to turn this off, run reprosign policy edit --snapshots none", strings.Join(urls, " and "))
				}
				return planDocumentOf(outcome), err
			})
		}),
	}
	flags := cmd.Flags()
	flags.StringVar(&o.Answers.Name, "name", "", "host name by which the log is known, such as log.example.org")
	flags.StringVar(&o.Answers.HSM, "hsm", "", setup.DeviceChoices()+"; none installs no signer")
	flags.StringVar(&o.Answers.Suite, "suite", "", "name of the first suite (default stable)")
	flags.StringVar(&o.Answers.Address, "address", "", "host name or IP address of this machine for the bus (default 127.0.0.1, which others cannot reach)")
	dashboard.define(cmd)
	secretFileFlag(cmd, &o.Database, "database", databaseHelp+" (default: the coordinator runs its own)")
	busFlags(cmd, &o.Answers.Bus, &o.BusCA)
	hsm.defineFirstKeyFlags(cmd, &o.Answers, &o.Import)
	flags.StringVar(&o.Answers.Repository, "repository", "", "sign the index of a repository too: "+setup.RepositoryChoices()+", or a list such as apt,rpm (default none)")
	flags.StringVar(&o.Answers.Rule, "rule", "", ruleHelp+" (default all, but report with --import-key and no --tag-key)")
	flags.StringArrayVar(&o.TagKeys, "tag-key", nil,
		"release from Git: [SOURCE=]FILE with the public OpenPGP or SSH keys that sign the tags of SOURCE; may be given several times")
	flags.StringVar(&o.Answers.PublishedAs, "published-as", "", publishedAsHelp+" (default for pacman the suite's name)")
	flags.BoolVar(&o.Answers.ConfirmedBuilds, "confirmed-builds", false, "sign only files that both the publisher and the rebuilder have built")
	serviceFlags(cmd, &o.Answers.Services, " (default debian)")
	flags.StringVar(&o.Dir, "dir", "", "directory for everything (default /etc/reprosign and systemd services for root, otherwise ./reprosign)")
	flags.BoolVar(&o.DryRun, "dry-run", false, "show what would be created, and create nothing")
	console.OutputFlag(cmd, &output, "text", "json")
	return cmd
}

const databaseHelp = "file with the connection string of an admin of your PostgreSQL server"

// busFlags defines the flags that name separate servers for the message bus.
func busFlags(cmd *cobra.Command, urls, ca *string) {
	cmd.Flags().StringVar(urls, "bus", "", "URLs of separate NATS servers, such as tls://bus1.example.org:4222, with commas between them")
	cmd.Flags().StringVar(ca, "bus-ca", "", "file with the certificate authority of these servers")
}

// serviceFlags defines the flags that select the snapshot and buildinfo services for
// Debian's archives. defaultHelp is appended to the help text of --snapshots.
func serviceFlags(cmd *cobra.Command, s *setup.DebianServices, defaultHelp string) {
	cmd.Flags().StringVar(&s.Snapshots, "snapshots", "", "snapshots of Debian's archives: debian, none, or a URL with the directories debian and debian-security"+defaultHelp)
	cmd.Flags().StringVar(&s.Buildinfo, "buildinfo", "", "pool of Debian's .buildinfo files: debian, none or a URL (default as --snapshots, unless that is a URL)")
}

// installer returns a setup.Installer that prints to the console, prompts at the terminal
// if there is one, and has a driver for each kind of device.
func (a *app) installer(f hsmFlags) setup.Installer {
	i := setup.Installer{
		Driver:  netHSM{a, f},
		Devices: a.deviceDrivers(f.pin),
		KeyPassphrase: func(ctx context.Context, file, question string) ([]byte, error) {
			return readPassphrase(ctx, file, "--import-passphrase", question, false)
		},
		Note: a.Notef, Hint: a.Hintf, Warn: a.Warnf, Output: a.Stderr,
		Created: func(files []setup.File) {
			if len(files) > 0 {
				a.Printf("Created %s:", words.Count(len(files), "file"))
				a.printFiles(files)
			}
		},
		KeyRead: func(k *signingkey.Existing) { k.Describe(a.Stderr) },
		KeyImported: func(k *signingkey.Existing) {
			if !k.HasSecret() {
				a.Notef("the device signs with key %s; whoever else can use this key can sign anything, and the log does not show it", k.Certificate().Fingerprint())
				return
			}
			fmt.Fprintln(a.Stderr, "The HSM signs with the imported key now. What you have to do:")
			k.Advise(a.Stderr)
		},
	}
	if a.interactive() {
		i.Ask = input.AskLine
	}
	return i
}

// postponeAdvice buffers the console's hints, and the advice about an imported key, until
// show is called.
func (a *app) postponeAdvice(i *setup.Installer) (show func()) {
	releaseHints := a.HoldHints()
	printKeyAdvice := i.KeyImported
	var imported []*signingkey.Existing
	i.KeyImported = func(k *signingkey.Existing) { imported = append(imported, k) }
	return func() {
		releaseHints()
		for _, k := range imported {
			printKeyAdvice(k)
		}
	}
}

// importFlags defines the flags for importing a key that users already trust. The flags
// take file names, never the secrets themselves.
func importFlags(cmd *cobra.Command, k *setup.KeyImport) {
	f := cmd.Flags()
	f.StringVar(&k.File, "import-key", "", "use the key that users trust already: a file of mode 0600 from gpg --export-secret-keys, or /dev/stdin")
	f.StringVar(&k.Fingerprint, "fingerprint", "", "key to import, if several keys in that file can sign")
	f.StringVar(&k.PassphraseFile, "import-passphrase", "", "file with the passphrase of that key (default: ask at the terminal)")
}

// existingKeyFlag defines the flag for a key that the device holds already. Call it after [importFlags].
func existingKeyFlag(cmd *cobra.Command, k *setup.KeyImport) {
	cmd.Flags().StringVar(&k.Certificate, "certificate", "", "use a key that the device holds already: a file from gpg --export, or /dev/stdin")
	cmd.MarkFlagsMutuallyExclusive("certificate", "import-key")
	cmd.MarkFlagsMutuallyExclusive("certificate", "import-passphrase")
}

// planDocument is the JSON output that describes an installation.
type planDocument struct {
	Schema   string              `json:"schema"`
	Files    []plannedFile       `json:"files"`
	Services map[string][]string `json:"services"` // listening addresses, by service name
}

type plannedFile struct {
	Path   string `json:"path"`
	What   string `json:"what"`
	Secret bool   `json:"secret"`
	New    bool   `json:"new"` // this run made it, or would make it
}

func planDocumentOf(o setup.Outcome) *planDocument {
	d := &planDocument{Schema: "reprosign/installation/v1", Services: map[string][]string{}}
	for _, f := range o.Files {
		made := slices.ContainsFunc(o.Missing, func(m setup.File) bool { return m.Path == f.Path })
		d.Files = append(d.Files, plannedFile{f.Path, f.What, f.Secret(), made})
	}
	for _, s := range o.Services {
		d.Services[s.Name] = s.Addresses
	}
	return d
}

// printPlan prints the files and processes that a run without --dry-run would create.
func (a *app) printPlan(place setup.Place, o setup.Outcome) {
	if len(o.Missing) == 0 {
		a.Printf("Nothing to do: all %s exist.", words.Count(len(o.Files), "file"))
		return
	}
	a.Printf("These files would be created:")
	a.printFiles(o.Missing)
	a.Printf("These processes would run:")
	for _, s := range o.Services {
		name := s.Name
		if place.System() {
			name = s.Unit
		}
		a.Printf("  %-32s listens on %s", name, strings.Join(s.Addresses, ", "))
	}
	if place.System() {
		a.Printf("Each service has its own system user, which the package created.")
	} else {
		a.Printf("All of them would run as the user who starts reprosign run.")
	}
}

// printKeyFiles prints where setting up the HSM would add files. The plan cannot list those
// files, because they depend on what the device already holds.
func (a *app) printKeyFiles(in setup.Installation, o setup.Outcome) {
	if len(o.Missing) == 0 || !in.HasSigner() {
		return
	}
	a.Printf("Setting up the HSM would add files here:")
	a.Printf("  %s: its passphrases, and a revocation certificate for each new key (secret)", in.Private("", ""))
	a.Printf("  %s: the record of its signatures", in.SignerState())
	if in.Kind() == setup.NetHSM {
		a.Printf("  %s: its id", in.HSMDeviceID())
		a.Printf("  %s: its encrypted backups", in.DefaultData().HSMBackups)
	}
	if in.HSM == setup.SoftwareHSM {
		a.Printf("  %s: its keys (secret)", in.HSMState())
	}
}

func (a *app) printFiles(files []setup.File) {
	for _, f := range files {
		secret := ""
		if f.Secret() {
			secret = " (secret)"
		}
		a.Printf("  %s: %s%s", f.Path, f.What, secret)
	}
}
