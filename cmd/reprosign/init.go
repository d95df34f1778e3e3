package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/box"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/process"
	"github.com/reprosign/reprosign/internal/setup"
	"github.com/reprosign/reprosign/signer/nethsm/ceremony"
)

// initFlags are the flags of init as they were typed.
type initFlags struct {
	answers setup.Answers // empty where nothing was said
	dir     string
	dryRun  bool
	hsm     hsmPassphrases
	old     keyImport
}

func (a *app) initCommand() *cobra.Command {
	var f initFlags
	var output string
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Install coordinator, signer, dashboard and one rebuilder on this machine",
		Long: `Install everything that signs packages on this machine: coordinator, signer, dashboard and one rebuilder, with their
keys, settings, database, message bus and a first policy. What no flag says is asked for at the terminal.

As root on a machine with systemd, the processes become services, with their settings in /etc/reprosign. Otherwise,
or with --dir, everything is in one directory, and reprosign run starts the processes.

With --repository the installation also signs the index of an apt or pacman repository, for reprosign publish or the hooks
of your repository's tool. The first rule is report, which accepts a repository as it is. --import-key uses the key that
your users trust already: for apt it signs the index, for pacman index and packages, and without a repository the files.

With one operator there is no quorum, so the policy is marked as insecure. The command says what else is weak, and how
other operators join.

Run it again after an interruption: it continues. If nothing is missing, it changes nothing.`,
		Example: `  reprosign init
  reprosign init --name log.example.org --user-id 'Example <packages@example.org>' --hsm https://192.168.1.1
  gpg --export-secret-keys FINGERPRINT | reprosign init --name log.example.org --user-id Example --hsm software --repository apt --import-key /dev/stdin
  reprosign init --name test --user-id Test --hsm software --dir ./reprosign --dry-run`,
		Args: cobra.NoArgs,
		RunE: a.do(func(ctx context.Context, _ []string) error {
			return a.withResult(output, func() (any, error) { return a.init(ctx, f) })
		}),
	}
	flags := cmd.Flags()
	flags.StringVar(&f.answers.Name, "name", "", "host name by which the log is known, such as log.example.org")
	flags.StringVar(&f.answers.UserID, "user-id", "", "owner of the signing key, as users see it: Name <address>")
	flags.StringVar(&f.answers.HSM, "hsm", "", "https URL of a NetHSM, or software for an imitation that protects nothing")
	flags.StringVar(&f.answers.Suite, "suite", "", "name of the first suite (default stable)")
	flags.StringVar(&f.answers.HSMTrust, "hsm-trust", "", "how to recognize the NetHSM: sha256: and the digest of its TLS certificate")
	flags.StringVar(&f.answers.Address, "address", "", "IP address of this machine for bus and dashboard (default 127.0.0.1, which others cannot reach)")
	f.hsm.flags(cmd)
	flags.StringVar(&f.answers.Repository, "repository", "", "sign the index of a repository too: apt, pacman or none (default none)")
	flags.StringVar(&f.answers.Rule, "rule", "", ruleHelp)
	flags.StringVar(&f.answers.PublishedAs, "published-as", "", publishedAsHelp+" (default for pacman the suite's name)")
	flags.BoolVar(&f.answers.Shared, "shared", false, "let one key sign both files and index; for pacman, --import-key includes this")
	f.old.flags(cmd)
	flags.StringVar(&f.dir, "dir", "", "directory for everything (default /etc/reprosign and services of systemd for root, otherwise ./reprosign)")
	flags.BoolVar(&f.dryRun, "dry-run", false, "show what would be made, and make nothing")
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *app) init(ctx context.Context, f initFlags) (*planDocument, error) {
	place, err := placeOf(f.dir)
	if err != nil {
		return nil, err
	}
	house := setup.House{Place: place}
	if house.Answers, err = a.answers(ctx, place, &f); err != nil {
		return nil, err
	}
	if house.Tools, err = setup.FindTools(); err != nil {
		return nil, err
	}
	plan := house.Plan()
	missing, err := plan.Missing()
	if err != nil {
		return nil, err
	}
	if f.dryRun {
		a.printPlan(place, plan, missing)
		return planDocumentOf(plan, missing), nil
	}
	if len(missing) > 0 {
		if err := checkMachine(ctx, house, plan); err != nil {
			return nil, err
		}
		if err := a.makeHouse(ctx, house, f); err != nil {
			return nil, err
		}
	}
	if place.System() {
		if err := a.startServices(ctx, plan); err != nil {
			return nil, err
		}
	}
	if len(missing) == 0 {
		a.print("Nothing to do: everything is installed in %s.", house.Public(""))
	}
	return planDocumentOf(plan, missing), a.explainHouse(house)
}

// makeHouse makes the files that are missing.
func (a *app) makeHouse(ctx context.Context, house setup.House, f initFlags) error {
	old, forget, err := a.readOldKey(f.old)
	defer forget()
	if err != nil {
		return err
	}
	var held *ceremony.Held
	done := func() {}
	defer func() { done() }()
	house.Certify = func(ctx context.Context, k setup.SigningKey) ([]byte, error) {
		if k.Imported && old == nil {
			return nil, failure.Usagef("this installation was begun with --import-key; give the flag again")
		}
		if held == nil {
			prepared, end, err := a.prepareHSM(ctx, house, f.hsm)
			if err != nil {
				return nil, err
			}
			held, done = prepared, end
		}
		return a.provide(ctx, held, k, old)
	}
	// Modes mean what they say: everybody may read a policy, whatever the umask.
	defer syscall.Umask(syscall.Umask(commonUmask))
	made, err := house.Plan().Make(ctx)
	a.printMade(made)
	if err != nil {
		return failure.Advise(err, "nothing is lost: run reprosign init again, and it continues")
	}
	return nil
}

const commonUmask = 0o022

// systemdRuns is there if systemd manages the machine (sd_booted(3)).
const systemdRuns = "/run/systemd/system"

// placeOf returns where to install.
func placeOf(dir string) (setup.Place, error) {
	if dir == "" {
		if _, err := os.Stat(systemdRuns); err == nil && os.Geteuid() == 0 {
			return setup.Place{}, nil
		}
		dir = "reprosign"
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return setup.Place{}, fmt.Errorf("directory of the installation: %w", err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return setup.Place{}, fmt.Errorf("directory of the installation: %w", err)
	}
	for _, e := range entries {
		if e.Name() == setup.AnswersFile || e.Name() == setup.ProcessesFile || e.Name() == "private" {
			return setup.Place{Dir: dir}, nil
		}
	}
	if len(entries) > 0 {
		return setup.Place{}, failure.Advise(failure.Usagef("directory %s holds other files", dir), "choose a new one with --dir")
	}
	return setup.Place{Dir: dir}, nil
}

// checkMachine finds out before anything is made whether the processes could run here.
func checkMachine(ctx context.Context, house setup.House, plan setup.Plan) error {
	for _, s := range plan.Services {
		if _, err := process.Beside("reprosign-" + s.Name); err != nil {
			return err
		}
	}
	if err := box.CheckPostgres(ctx, house.DatabaseDir()); err != nil {
		return err
	}
	if house.System() {
		return checkUnits(plan)
	}
	return nil
}
