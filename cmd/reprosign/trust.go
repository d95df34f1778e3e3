package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/admin/installpage"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/enrol"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/source/scaffold"
)

func (a *app) trustCommand() *cobra.Command {
	return group("trust", "Write trust files, for this tool and for others", a.trustNewCommand(), a.trustExportCommand())
}

func (a *app) trustNewCommand() *cobra.Command {
	var witnesses []string
	var quorum int
	cmd := &cobra.Command{
		Use:   "new POLICY --witness KEY,OPERATOR ... --witness-quorum N",
		Short: "Print a trust file with witnesses of your own",
		Long: `Print a trust file that uses witnesses of your own choice. Pass the signed policy or the trust.json that you got
from the admins. Your witnesses replace the witnesses in the policy: evidence is accepted only if enough of them
have cosigned the log, and their timestamps are used.

If you trust the witnesses in the policy, you do not need this command. The file from the admins is already a trust
file.`,
		Example: `  reprosign trust new trust.json --witness "$W1,example" --witness "$W2,university" --witness-quorum 2 >my-trust.json`,
		Args:    cobra.ExactArgs(1),
		RunE: a.runE(func(_ context.Context, args []string) error {
			p, err := policyedit.Read(args[0])
			if err != nil {
				return err
			}
			t := evidence.Trust{Policy: p.Envelope, History: p.History}
			if t.Witnesses, err = policyedit.ParseWitnesses(witnesses, quorum); err != nil {
				return err
			}
			if p.Envelope == nil {
				return failure.Usagef("%s: the policy is not signed", args[0])
			}
			data, err := t.Encode()
			if err != nil {
				return err
			}
			if !t.Witnesses.Independent(p.Log.Operator) {
				a.Warnf("%d of these witnesses may all belong to one operator: every verdict will say unwitnessed", quorum)
			}
			_, err = a.Stdout.Write(append(data, '\n'))
			return err
		}),
	}
	cmd.Flags().StringArrayVar(&witnesses, "witness", nil, "verifier key and operator of a witness; may be given several times")
	cmd.Flags().IntVar(&quorum, "witness-quorum", 0, "number of witnesses that must have cosigned the log")
	daemon.Require(cmd, "witness", "witness-quorum")
	return cmd
}

// trust reads the trust file that the settings name.
func (a *app) trust() (evidence.Trust, error) { return a.verifySettings().ReadTrust() }

func (a *app) trustExportCommand() *cobra.Command {
	var options export.Options
	var to exportFlags
	var remoteAddress string
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "export --trust FILE --dir DIR",
		Short: "Write the newest trust file, the keys, and keyring packages",
		Long: `Write what users must trust to files, and print their names:

  trust.json             the newest policy with all earlier ones, for reprosign verify
  SUITE.pgp              the OpenPGP certificates that sign the files of a suite, for gpg, sqv and pacman
  SUITE.INDEX.pgp        the certificates that sign an index, for apt and pacman
  archives.keyring       the certificates of the package archives, for submit and build; keep it beside trust.json
  retired/               the certificates of keys that are no longer in use
  keys/FINGERPRINT.txt   each key with its dates of use
  approved/SUITE.pgp     the certificates for approved files and tags; no other keyring or package has them
  secure-boot/SUITE.*    the X.509 certificate for Secure Boot: .der for mokutil and firmware menus, .pem, .esl
  openpgpkey/            a Web Key Directory
  debian/, pacman/       the sources of keyring packages, with which clients get new and extended keys
  trusted_root.json      the log's key, for cosign
  statement-SIGNER.pub   a signer's key, for cosign
  tlog-policy            the log and its witnesses (C2SP tlog-policy), for tools that check tlog-proofs
  README                 what a check with each tool proves, and what it does not

With --url, the address of your repository, the command also writes these directories, and prints only your next
steps and the lines for your users. Later exports into the directory remember the address. They print the lines
again, or ask you to commit keyring/ again, only if the earlier ones are outdated.

  web/                   an installation page with the keys, which --remote uploads
  keyring/               for a Git suite: commit it, so that each tag builds the keyring package

--remote uploads web/ to a bucket or a Git branch, named as for publish. It keeps an index.html of your own. Without
--force, it replaces no newer page, and uploads no page that would refuse the repository as it was last published,
unless the page brings a revocation. On a machine without a trust file, the command exports nothing, and
uploads the export that DIR already has. So you can copy DIR to a machine that may write to the host.

Without an address, the command prints longer lines on standard error, with which users add each repository and
enable reprosign-verify. The README has the same lines.

The command exports the newest policy that a chain of signed policies links to your trust file. It asks the
dashboard or the coordinator for that policy and for revocations, if either is configured. It also reads earlier
policies from files named policy*.json, in the current directory and beside the trust file.

A policy contains only the fingerprints of certificates. The command finds them in certificates/ beside the trust
file and on the dashboard. Pass other certificates as files (--certificate), or as evidence of a release or an index (--bundle).

Export into the same directory after each change of a policy or certificate. The command keeps the policies and
certificates that are there, and replaces its own files without --force.

Whoever can change your copy of these files on the web chooses the keys of new users. If you can, keep them on
another server than the repository (--web-url).`,
		Example: `  reprosign trust export --dir trust --url https://pkg.example.org/apt
  reprosign trust export --dir trust
  reprosign trust export --dir trust --remote 'git+https://github.com/example/widget#gh-pages:packages'
  reprosign trust export --trust policy.json --dashboard https://releases.example.org --dir trust
  reprosign trust export --trust policy.json --certificate stable.pgp --dir trust`,
		Args: cobra.NoArgs,
	}
	cmd.RunE = a.runE(func(ctx context.Context, _ []string) error {
		options.Dir = to.dir
		options.Force = to.force
		options.RequireServer = cmd.Flags().Changed("dashboard")
		// Without --remote, only export. With it, export and then upload the installation
		// page.
		if !cmd.Flags().Changed("remote") {
			return a.exportAndPrint(ctx, options, to, true)
		}
		address, err := remote.Parse(remoteAddress)
		if err != nil {
			return err
		}
		address.Timeout = timeout
		// Skip the export if there is no trust file and no flag asks for a new export. The
		// user has then copied an earlier export here in order to upload it.
		if a.settings.Trust == "" && !slices.ContainsFunc(flagsOfANewExport, cmd.Flags().Changed) {
			a.Notef("this machine has no trust file, so nothing is exported; uploading the earlier export in %s", to.dir)
		} else if err := a.exportAndPrint(ctx, options, to, false); err != nil {
			return err
		}
		return a.uploadPage(ctx, to, address)
	})
	cmd.Flags().StringArrayVar(&options.Certificates, "certificate", nil, "file with an OpenPGP or X.509 certificate; may be given several times")
	cmd.Flags().StringVar(&options.Bundle, "bundle", "", "evidence to take the certificates from")
	cmd.Flags().StringVar(&options.Keyring, "keyring", "", "start of the names of the keyring packages and their files (default as before, or the log's first name)")
	cmd.Flags().StringVar(&options.LogURL, "log-url", "", "URL of the log, for the tlog-policy (default none)")
	cmd.Flags().StringArrayVar(&options.URLs, "url", nil, "address of the repository, for an installation page; with several indexes, SUITE.INDEX=URL for each (default as before)")
	cmd.Flags().StringVar(&options.WebURL, "web-url", "", "address at which you serve the page and the keys (default as before, or the repository's address)")
	cmd.Flags().StringVar(&remoteAddress, "remote", "", "bucket or Git branch to which to upload the installation page, such as store:packages or git+URL#BRANCH:PATH")
	durationFlag(cmd, &timeout, "timeout", 10*time.Minute, "how long each transfer of --remote may take")
	to.define(cmd)
	a.addSettingFlags(cmd, append(busSettings, "trust", "dashboard")...)
	return cmd
}

// flagsOfANewExport are the flags of trust export that affect only a new export. If one of
// them is given, --remote does not fall back to uploading an earlier export.
var flagsOfANewExport = []string{"bundle", "certificate", "dashboard", "keyring", "log-url", "nats-url", "output", "url", "web-url"}

// exportAndPrint writes the export, the directory of trust files and keys that users need.
// If the export has an installation page and the output is text, it prints the next steps,
// and otherwise the names of the files. adviseUpload adds advice on uploading the page; it
// is false if the caller does that itself.
func (a *app) exportAndPrint(ctx context.Context, options export.Options, to exportFlags, adviseUpload bool) error {
	r, err := a.exportTrust(ctx, options)
	if err != nil {
		return a.explainEvidence(err, options.Bundle)
	}
	if r.Web != nil && to.output != "json" {
		a.printWebSteps(to.dir, r, adviseUpload)
		return nil
	}
	if err := a.printExported(to, filesDocument{Policy: r.Policy.Serial, Version: r.Version}, r.Files); err != nil {
		return err
	}
	a.Donef("exported policy %d, which expires at %v", r.Policy.Serial, r.Policy.Expires)
	if r.Version != "" {
		a.Hintf("the keyring packages have version %s; if that is new, build and publish them", r.Version)
	}
	a.hintUsers(r.Users)
	return nil
}

// uploadPage uploads the installation page of an export.
func (a *app) uploadPage(ctx context.Context, from exportFlags, to remote.Address) error {
	page, err := export.ReadPage(from.dir)
	if err != nil {
		return err
	}
	result, err := installpage.Upload(ctx, page, to, from.force)
	if refusal, isRefused := errors.AsType[*installpage.UnpublishedError](err); isRefused {
		return failure.Advise(err, "release a version, or %s; then upload the page again, or pass --force to upload it now", a.publishAgain(to, refusal.Suites))
	}
	if err != nil {
		return err
	}
	if result.HasOwnIndex {
		a.Notef("your own index.html stays; link from it to install/index.html")
	}
	a.Donef("%s has the page of policy %d (%d uploaded, %d deleted); check it at %s/", to, page.Policy, result.Uploaded, result.Deleted, page.URL)
	if len(result.Unpublished) > 0 {
		a.Warnf("the host's repository (suite %s) is from an earlier policy, so new users of the page cannot install from it", words.And(result.Unpublished))
		a.Hintf("%s", a.publishAgain(to, result.Unpublished))
	}
	return nil
}

// publishAgain returns the advice to publish suites on a host under the newest policy.
func (a *app) publishAgain(host remote.Address, suites []string) string {
	var commands []string
	for _, suite := range suites {
		commands = append(commands, "`"+a.invocation().Here("publish", "--remote", host.String(), "--suite", suite)+"`")
	}
	return "run " + words.And(commands)
}

// printWebSteps prints the admin's next steps after an export with an installation page. If
// the commands that users run have changed, it prints them too, on standard output.
func (a *app) printWebSteps(dir string, r *export.Exported, adviseUpload bool) {
	web := r.Web
	a.Donef("exported policy %d, which expires at %v", r.Policy.Serial, r.Policy.Expires)
	if !strings.HasPrefix(web.URL, "https://") {
		a.Warnf("users download the keys without TLS, so anybody on their network can replace them; use an https address")
	}
	for _, k := range web.Commit {
		if k.HasChanged {
			a.hintCommit(filepath.Join(dir, k.Dir), k)
		}
		if k.HasNewRPM {
			a.hintKeyringRPM(k)
		}
	}
	// An offer is a repository on the installation page. Unless Git tags build its keyring
	// package, the admin must build that package.
	for _, offer := range web.Offers {
		if !offer.FromGit && offer.Keyring != "" {
			a.Hintf("%s has version %s; if that is new, build and publish it (docs/operate/trust-files.md#keyring-packages)", offer.Keyring, r.Version)
		}
	}
	if adviseUpload {
		a.Hintf("upload the content of %s to %s/, but keep an index.html of your own; whoever can write there chooses the keys of new users",
			filepath.Join(dir, export.WebDir), web.URL)
		a.Hintf("for a bucket or a Git branch, run this here, or on a machine with a copy of the directory: reprosign trust export --dir %s --remote REMOTE", shellPath(dir))
	}
	if web.HasNewLines {
		a.printInstallLines(web)
	}
}

// hintCommit prints into which projects the directory dir must be committed. A Git tag then
// builds the package keyring.Package from that directory. The package delivers new keys to
// users as an ordinary upgrade.
func (a *app) hintCommit(dir string, keyring export.TagKeyring) {
	// Several products can share the package. Only the tags of keyring.Owner then build it,
	// and keyring.Others are the other products.
	if len(keyring.Others) == 0 {
		a.Hintf("copy %s into %s and commit it, so that the next tag builds %s", dir, cmp.Or(keyring.Owner, "your project"), keyring.Package)
		return
	}
	a.Hintf("copy %s into the projects %s, and commit it", dir, words.And(append([]string{keyring.Owner}, keyring.Others...)))
	a.Hintf("a change of keys needs a tag of %s, because only that product builds %s, for the customers of all products", keyring.Owner, keyring.Package)
	if keyring.HasNewOwner {
		a.Warnf("if another product has already published %s, customers get new keys only from a tag of %s with a higher version than that package", keyring.Package, keyring.Owner)
		a.Hintf("look up the highest version with `apt-cache policy %[1]s` or `dnf list %[1]s`, and choose a higher one for the next tag of %[2]s", keyring.Package, keyring.Owner)
	}
}

// printInstallLines prints the commands with which the installation page tells users to add
// each repository.
func (a *app) printInstallLines(web *export.Web) {
	a.Notef("%s tells users to run as root:", web.Page)
	for _, offer := range web.Offers {
		if len(web.Offers) > 1 {
			a.Printf("# %s", offer.Title)
		}
		a.printSteps(offer.Steps(offer.Install))
		if !offer.IsForSUSE() {
			continue
		}
		a.Printf("# with zypper in place of dnf")
		a.printSteps(offer.Steps(offer.Zypper))
	}
}

func (a *app) printSteps(steps []export.Step) {
	for _, step := range steps {
		if step.Product != "" {
			a.Printf("# for %s", step.Product)
		}
		a.Printf("%s", step.Line)
	}
}

// hintKeyringRPM prints what an existing build file needs in order to make the rpm of k.
func (a *app) hintKeyringRPM(k export.TagKeyring) {
	const dir = "keyring-rpm"
	file := "your existing build file"
	if len(k.Others) > 0 {
		file = "the build file of " + k.Owner
	}
	a.Hintf("if %s does not make %s as an rpm yet, add these entries, and release before you upload the page:", file, k.Package)
	fmt.Fprintf(a.Stderr, "  packages: [rpm]\n  command: |\n    %s\n  outputs: [%s/*.rpm]\n", scaffold.KeyringRPMCommand(dir), dir)
}

// hintUsers prints the commands that users run, without a message prefix, so that they can
// be pasted. They go to standard error, because scripts read the list of files from
// standard output.
func (a *app) hintUsers(users enrol.Instructions) {
	a.Notef("%s", users.Checksum)
	if len(users.Checkable()) == 0 {
		return
	}
	a.Hintf("reprosign-verify enable prints that checksum too; give users the checksum and these files over a channel other than the repository's server")
	a.Hintf("to check packages at install time, users set repository=URL, and run these lines as root beside the files")
	a.Hintf("a machine that already has the repository keeps its entry; if apt then misses a key, set the entry's signed-by to the keyring of the first line")
	for _, r := range users.Checkable() {
		fmt.Fprintf(a.Stderr, "\n# %s\n", r.Title)
		for _, note := range r.Notes {
			fmt.Fprintf(a.Stderr, "# %s\n", note)
		}
		fmt.Fprintln(a.Stderr, strings.Join(r.Lines, "\n"))
	}
}

// exportTrust completes o with the configured trust file and servers, and runs the export.
func (a *app) exportTrust(ctx context.Context, o export.Options) (*export.Exported, error) {
	trust, err := a.trust()
	if err != nil {
		return nil, err
	}
	o.Installation = filepath.Dir(a.settings.Trust)
	o.PublicDashboard = cmp.Or(setup.Place{Dir: o.Installation}.PublicDashboard(), a.settings.Dashboard)
	o.Now = time.Now()
	o.Warn = a.Warnf
	if a.settings.Dashboard != "" {
		dashboard, err := query.OpenDashboard(a.settings.Dashboard)
		if err != nil {
			return nil, err
		}
		o.Dashboard = &dashboard
	}
	if a.settings.NATS.URL != "" {
		o.Coordinator = a.fetchPolicies
		o.Revocations = a.fetchRevocations
	}
	return export.Trust(ctx, trust, o)
}

func (a *app) fetchPolicies(ctx context.Context) ([]*attest.Envelope, error) {
	conn, err := a.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	reply, err := conn.Policies(ctx, bus.PolicyRequest{})
	return reply.Policies, err
}

func (a *app) fetchRevocations(ctx context.Context) ([][]byte, error) {
	conn, err := a.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.Revocations(ctx)
}
