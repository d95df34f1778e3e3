package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

func (a *app) indexCommand() *cobra.Command {
	return group("index", "Check and sign the index of a package repository",
		a.indexCheckCommand(), a.indexSignCommand(), a.indexExemptCommand(), a.indexAddCommand(), a.indexRuleCommand())
}

// minRemoteTimeout leaves time for a transfer from or to a remote even if --timeout is very short.
const minRemoteTimeout = 15 * time.Second

// indexSignFlags holds the flags of commands that check an index or request its signature.
type indexSignFlags struct {
	name    signindex.Name
	wait    bool
	timeout time.Duration
}

func (s *indexSignFlags) define(cmd *cobra.Command) {
	s.defineNameFlags(cmd)
	cmd.Flags().BoolVar(&s.wait, "wait", false, "wait for packages that are not decided yet")
	durationFlag(cmd, &s.timeout, "timeout", 30*time.Minute, "how long to wait for the signature, and for a server that is unavailable")
}

func (s *indexSignFlags) defineNameFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&s.name.Suite, "suite", "", "suite of the policy that the index belongs to")
	cmd.Flags().StringVar(&s.name.Index, "index", "", "name of the index in the policy (default: found from the file)")
}

// indexClient returns a connected client that has the newest policy, and starts the
// --timeout period. The caller must close the client's connection.
func (a *app) indexClient(ctx context.Context, flags indexSignFlags) (*publisher.Client, error) {
	c, err := a.newPublisher()
	if err != nil {
		return nil, err
	}
	if c.Trust, err = a.trust(); err != nil {
		return nil, err
	}
	a.setDeadline(&flags.timeout)
	c.AwaitPackages = flags.wait
	c.RemoteTimeout = max(flags.timeout, minRemoteTimeout)
	if err := a.connectClient(ctx, c.Client, true); err != nil {
		return nil, err
	}
	return c.Client, nil
}

// indexAction checks or signs an index.
type indexAction func(context.Context, *publisher.Client, *signindex.Index, signindex.Target) (*signindex.Result, error)

// withIndex reads the index in file, connects, applies action to the index, and prints the
// verdict.
func (a *app) withIndex(ctx context.Context, file string, flags indexSignFlags, output string, action indexAction) error {
	index, err := signindex.Read(file)
	if err != nil {
		return err
	}
	c, err := a.indexClient(ctx, flags)
	if err != nil {
		return err
	}
	defer c.Conn.Close()
	defer a.watchHealth(ctx, c.Conn)()
	target, err := signindex.Choose(c, index, flags.name)
	if err != nil {
		return err
	}
	result, err := action(ctx, c, index, target)
	return errors.Join(a.printIndex(result, output), err)
}

// indexDocument is the JSON output for the verdict on an index. A package is covered if the
// log has a decision to sign its file. Of the uncovered packages, Exempt counts those that
// the admins have permitted, and Kept the others that may stay because the last signed
// index listed them. Refused counts the packages that must not be listed.
type indexDocument struct {
	Schema          string           `json:"schema"`
	Suite           string           `json:"suite"`
	Index           string           `json:"index"`
	SHA256          attest.Digest    `json:"sha256"`
	Request         attest.Digest    `json:"request"`
	Rule            attest.IndexRule `json:"rule,omitzero"`
	Packages        int              `json:"packages"`
	Covered         int              `json:"covered"`
	Uncompared      int              `json:"uncompared,omitzero"` // covered packages whose dependencies were not compared with the index
	Exempt          int              `json:"exempt"`
	Kept            int              `json:"kept"`
	Refused         int              `json:"refused"`
	Problems        []string         `json:"problems"`
	Uncovered       []string         `json:"uncovered"`
	UncomparedFiles []string         `json:"uncompared_files,omitzero"`
	Written         []string         `json:"written,omitzero"`  // files written, if the index was signed
	Unlisted        []string         `json:"unlisted,omitzero"` // package files that publish removed from the index
	Changes         []history.Update `json:"changes,omitzero"`  // changes by publish that clients will see
}

func (a *app) indexCheckCommand() *cobra.Command {
	var s indexSignFlags
	var output string
	cmd := &cobra.Command{
		Use:   "check FILE",
		Short: "Check which packages of an index are covered by decisions",
		Long: `Check whether a repository index would be signed: which of its packages are covered by decisions, which are
not, and why. FILE is a Release file or a pacman database. The lists that a Release file names must be there too.
Nothing is decided or signed.

The exit status is the same as for reprosign index sign: 0 if the index would be signed, and 3 if it would be refused.`,
		Example: `  reprosign index check dists/bookworm/Release
  reprosign index check core.db.tar.gz --suite core --index core -o json`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			return a.withIndex(ctx, args[0], s, output, signindex.Check)
		}),
	}
	s.defineNameFlags(cmd)
	durationFlag(cmd, &s.timeout, "timeout", time.Minute, "how long to retry while a server is unavailable")
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, append(busSettings, "key", "trust")...)
	return cmd
}

func indexDocumentOf(r *signindex.Result) indexDocument {
	d := indexDocument{
		Schema: "reprosign/index/v1", Suite: r.Suite, Index: r.Index, SHA256: r.SHA256, Request: r.Request,
		Problems: []string{}, Uncovered: []string{}, Written: r.Written, Unlisted: r.Left, Changes: r.Changes,
	}
	v := r.Verdict
	if v == nil {
		return d
	}
	d.Rule = v.Rule
	d.Packages = v.Packages
	d.Covered = v.Covered
	d.Exempt = v.Exempt
	d.Kept = v.Kept
	d.Refused = v.Refused
	d.Uncompared = v.Uncompared
	for _, s := range v.UncomparedFiles {
		d.UncomparedFiles = append(d.UncomparedFiles, words.Plain(s))
	}
	for _, p := range v.Problems {
		d.Problems = append(d.Problems, words.Plain(p.String()))
	}
	for _, p := range v.Uncovered {
		d.Uncovered = append(d.Uncovered, words.Plain(p.String()))
	}
	return d
}

// printIndex prints the verdict on an index in the format output. The text has the counts,
// the refused and the other uncovered packages, the changes, and the written files.
// printIndex prints nothing if r is nil.
func (a *app) printIndex(r *signindex.Result, output string) error {
	p := indexPrinter{app: a, output: output}
	defer p.flush()
	return p.print(r)
}

// indexPrinter prints the results for several indexes. If consecutive results wrote the
// same files, it lists those files only once, after the last such result. Call flush at the
// end.
type indexPrinter struct {
	app     *app
	output  string
	written []string // files of the last result, not printed yet
}

func (p *indexPrinter) print(r *signindex.Result) error {
	if r == nil {
		return nil
	}
	if p.output == "json" {
		return p.app.PrintJSON(indexDocumentOf(r))
	}
	if !slices.Equal(p.written, r.Written) {
		p.flush()
	}
	p.app.printVerdict(r)
	if r.Verdict != nil {
		p.written = r.Written
	}
	return nil
}

func (p *indexPrinter) flush() {
	for _, file := range p.written {
		p.app.PrintStep("ok", file)
	}
	p.written = nil
}

// printVerdict prints the counts, the refused and uncovered packages, and the changes of r.
// [indexDocument] explains the counts. It leaves the written files to [indexPrinter].
func (a *app) printVerdict(r *signindex.Result) {
	d := indexDocumentOf(r)
	// The signer did not judge the packages, so there are no counts.
	if r.Verdict == nil {
		a.printChanges(d.Changes)
		return
	}
	// Relations are the fields of a package such as Depends.
	uncompared := ""
	if d.Uncompared > 0 {
		uncompared = fmt.Sprintf(" (relations of %d not compared)", d.Uncompared)
	}
	a.Printf("%s of suite %s: %d of %s covered%s, %d exempt, %d listed before; rule: %s",
		d.Index, d.Suite, d.Covered, words.Count(d.Packages, "package"), uncompared, d.Exempt, d.Kept, d.Rule)
	a.printPackages("refused", d.Problems, d.Refused)
	a.printPackages("uncovered", d.Uncovered, d.Packages-d.Covered-d.Exempt-d.Refused)
	a.printChanges(d.Changes)
	const filesPerLine = 10 // enough for all packages of a usual release
	// Print the files that have left the index without being replaced by another file.
	for files := range slices.Chunk(r.LeftWithoutSuccessor(), filesPerLine) {
		a.printUnlisted(files...)
	}
}

func (a *app) printChanges(changes []history.Update) {
	// A nil slice means that the changes are unknown, and an empty slice that there are
	// none.
	if changes != nil && len(changes) == 0 {
		a.Printf("clients choose the same versions as before")
	}
	for _, change := range changes {
		a.Printf("%s", words.Plain(change.String()))
	}
}

func (a *app) printUnlisted(files ...string) {
	names := make([]string, len(files))
	for i, file := range files {
		names[i] = words.Plain(pkgname.AbbreviateRPMPath(file))
	}
	a.PrintStep("unlisted", strings.Join(names, ", "))
}

// printPackages prints each of lines with label. If total, the number of such packages,
// exceeds the number of lines, it also prints how many were omitted.
func (a *app) printPackages(label string, lines []string, total int) {
	for _, line := range lines {
		a.PrintStep(label, line)
	}
	if more := total - len(lines); more > 0 {
		a.PrintStep(label, fmt.Sprintf("%d more", more))
	}
}

func (a *app) indexSignCommand() *cobra.Command {
	var s indexSignFlags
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

Before it writes the signatures, the command fills a directory named reprosign with the evidence that users'
machines need to check packages. That directory is beside dists, or else beside FILE.

A files database beside the database (NAME.files) is signed too. It must list the same packages. If NAME.db or
NAME.files is a link to the signed file, its signature is also written under the name that pacman asks for.

A file that was signed before needs a new signature if the policy now has different certificates for it, or if its
evidence would not verify with the newest trust file. The command then rewrites the file with the same packages but
different bytes, and has the new file signed.

If the command is interrupted or times out, the index may still be signed. Run it again on the same file.

If packages are not decided yet, the command fails with exit status 3. With --wait it waits for them.`,
		Example: `  reprosign index sign dists/bookworm/Release
  reprosign index sign core.db.tar.gz --wait --timeout=2h`,
		Args: cobra.ExactArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			return a.withIndex(ctx, args[0], s, output, signindex.CheckAndSign)
		}),
	}
	s.define(cmd)
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, append(busSettings, "key", "trust")...)
	return cmd
}

func (a *app) indexExemptCommand() *cobra.Command {
	var f approvalFlags
	var until string
	var names statement.Names
	cmd := &cobra.Command{
		Use:   "exempt ((FILE|SHA256… | --package NAME… | --packages-from FILE) --until DATE --reason TEXT | APPROVAL) --key KEY…",
		Short: "Allow packages without a decision in indexes for some time; requires the admins",
		Long: `Allow repository indexes to list package files that do not meet the index's rule, until a date within the next 90
days. Use this, for example, for a package that cannot be reproduced. The
exemption covers exactly the files that you name. Withdrawn files are still refused. If a file is exempted several
times, the newest exemption sets the end date, even if that date is earlier.

With --package or --packages-from, the exemption covers all versions of up to 2,048 packages of one suite. A
publisher can then publish any content and any dependencies under these names. The signer still refuses lower
versions, replaced files, and files that differ from a decided file with the same name. The newest exemption of a
name sets the end date. The policy must allow exemptions by name: see --exempt-names of reprosign policy edit.

This requires as many admins as a new policy. The first admin names the packages and gives the reason, which is
public. The result is a file, the approval, with one signature for each key. The next admin signs that file with
reprosign countersign, or with this command. With the last required signature, it goes into the log.`,
		Example: `  reprosign index exempt nvidia_1_amd64.deb --until 2027-03-01 --reason "cannot be rebuilt" --key admin-1.pem --out e.json
  reprosign index exempt --suite core --packages-from list.txt --until 2027-03-01 --reason "not reproducible" --key admin-1.pem --out e.json
  reprosign countersign e.json --key admin-2.pem`,
		Args: func(cmd *cobra.Command, args []string) error {
			if names.IsZero() {
				return cobra.MinimumNArgs(1)(cmd, args)
			}
			if len(args) > 0 {
				return failure.Usagef("--package, --packages-from and --suite begin an exemption by name, which takes no file or approval such as %s", args[0])
			}
			return nil
		},
		RunE: a.runE(func(ctx context.Context, args []string) (err error) {
			if err := a.adoptSettings(f.keys); err != nil {
				return err
			}
			var approval *statement.Approval
			var listable []string
			// The exemption is either for files, which the arguments identify, or for all
			// versions of the packages in names.
			if names.IsZero() {
				approval, listable, err = a.adminClient().Exempt(ctx, args, until, f.reason, f.keys)
			} else {
				approval, err = a.adminClient().ExemptNames(ctx, names, until, f.reason, f.keys)
			}
			if err != nil {
				return err
			}
			return a.saveOrReportApproval(f, approval, func() { a.explainExemption(approval, listable) })
		}),
	}
	f.define(cmd)
	cmd.Flags().StringArrayVar(&names.Packages, "package", nil, "exact name of a package whose versions are all exempt; may be given several times")
	cmd.Flags().StringVar(&names.File, "packages-from", "", "file with one such name in each line; # begins a comment")
	cmd.Flags().StringVar(&names.Suite, "suite", "", "suite in which the names are exempt (default the only suite with indexes)")
	cmd.Flags().StringVar(&until, "until", "", "first day without the exemption, such as 2027-03-01, or a time in RFC 3339 (UTC)")
	a.addSettingFlags(cmd, append(busSettings, "trust")...)
	return cmd
}

// explainExemption prints the effect of an accepted exemption, the admins' temporary
// permission for indexes to list packages without a decision. listable names the exempted
// files that are not withdrawn.
func (a *app) explainExemption(approval *statement.Approval, listable []string) {
	until := approval.Until
	if x := approval.Names; x != nil {
		listable = []string{fmt.Sprintf("all versions of %s of suite %s", words.Count(len(x.Packages), "package"), x.Suite)}
	}
	switch {
	case until <= attest.At(time.Now()):
		a.Warnf("the approval is accepted, but it ended at %v: none of its files is exempt", until)
	case len(listable) == 0:
		a.Donef("the approval is accepted; it has an effect if the withdrawals are lifted before %v", until)
	default:
		a.Donef("exempt until %v: indexes may list %s", until, strings.Join(listable, ", "))
		a.Notef("machines with reprosign-verify get the exemption when you next publish each repository")
	}
}
