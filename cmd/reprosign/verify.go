package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/pure/outputname"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

type verifyDocument struct {
	Schema string `json:"schema"`
	verify.Result
}

// verifiedFiles holds the results for several files.
type verifiedFiles struct {
	Schema   string           `json:"schema"`
	Verified bool             `json:"verified"` // all of them
	Files    []verifyDocument `json:"files"`
}

func (a *app) verifyCommand() *cobra.Command {
	var f verifyFlags
	cmd := &cobra.Command{
		Use:   "verify (FILE | FILE… BUNDLE | --dir DIRECTORY | --tag NAME) --trust FILE",
		Short: "Verify files and their evidence, offline",
		Long: `Verify a file and its evidence, offline, and print each check: the pinned policy, the request, the opening, every
vote, the decision, its entry in the log, and the OpenPGP signature over the file. Nothing in the bundle is trusted
without a check, and no network is used.

BUNDLE is the evidence of one release, and all files must be of that release. A file must have the name under which it
was decided, or the name that apt gives it. If yours has another name, give the right one with --name.
--signature compares a detached signature, binary or armored, with the one in the evidence. Without BUNDLE, the evidence
is FILE.evidence.json, or the RELEASE.evidence.json that submit --out and fetch write beside the file.

An EFI program or an rpm package also passes after reprosign attach, if all signatures in it are from the evidence.
It then has no detached signature, and --dir refuses a NAME.asc beside it.

--dir is the gate before an upload. Every file in and below the directory must be an artifact with its signature
NAME.asc beside it, such a signature, or the evidence *.evidence.json of these artifacts. Anything else fails, also
a hidden file or a link, and so does a directory without files. --suite, --source and --version keep the files of
other releases from passing. If a file of a release is missing, that is a warning.

With the evidence of a repository index, the file is an InRelease or Release file of apt, or a pacman database. The
last line then says how many of its packages were reproduced.

A file or a tag that was approved and not rebuilt is refused, unless you give --accept-approved. The last line then
says how many approved it. --tag checks such a tag of the current Git repository against NAME.evidence.json, with _ for
each / in the name. With --dir, an approved file needs NAME.asc and NAME.evidence.json beside it.

If the trust file names witnesses of the log, enough of them must have cosigned it in time. The verdict is
"unwitnessed" if these could all belong to the log's operator and one other.

The newest trust file verifies older evidence too, and the last line then names the policy of the decision. If keys or
rules have changed since, the evidence needs a proof, which reprosign evidence update adds.`,
		Example: `  reprosign verify hello_2.10-3_amd64.deb hello.evidence.json --trust trust.json
  reprosign verify hello_2.10-3_amd64.deb hello.evidence.json --trust trust.json --signature hello_2.10-3_amd64.deb.sig -o json
  reprosign verify *.deb hello.evidence.json --trust trust.json
  reprosign verify --dir dist --trust trust.json --source hello --version 1.2
  reprosign verify dists/stable/InRelease InRelease.evidence.json --trust trust.json
  reprosign verify image.iso --accept-approved --trust trust.json
  reprosign verify --tag v1.2 --accept-approved --trust trust.json`,
		Args: f.check,
		RunE: a.do(func(ctx context.Context, args []string) error {
			trust, err := a.trust()
			if err != nil {
				return err
			}
			progress := a.showProgress()
			f.options.Approvals.Watch = watchReading(ctx, progress)
			switch {
			case f.dir != "":
				gate, err := verify.Directory(f.dir, trust, f.want, f.options.Approvals)
				if progress.Idle(); ctx.Err() != nil {
					return failure.Newf(failure.Interrupted, "interrupted")
				}
				if err != nil {
					return err
				}
				return a.printGate(gate, f.dir, f.output)
			case f.tag != "":
				bundle := cmp.Or(f.evidence, verify.TagEvidence(f.tag))
				read := func() ([]byte, error) { return gitsource.ReadTag(ctx, ".", f.tag) }
				result := verify.Tag(f.tag, read, bundle, trust, f.want, f.options.Approvals)
				return a.printVerified([]verify.Result{result}, bundle, false, f.output)
			}
			return a.verifyFiles(ctx, &f, args, trust, progress)
		}),
	}
	f.define(cmd)
	a.addSettingFlags(cmd, "trust")
	return cmd
}

func (a *app) verifyFiles(ctx context.Context, f *verifyFlags, args []string, trust evidence.Trust, progress publisher.Progress) error {
	if len(args) == 1 {
		args = append(args, f.beside)
	}
	last := len(args) - 1
	files, err := userfile.Expand(args[:last])
	if err != nil {
		return err
	}
	if len(files) > 1 && f.forOneFile() {
		return failure.Usagef("--name and --signature are for one file; %d are given", len(files))
	}
	results := verify.Files(files, args[last], trust, f.options)
	if progress.Idle(); ctx.Err() != nil {
		return failure.Newf(failure.Interrupted, "interrupted")
	}
	return a.printVerified(results, args[last], len(files) > 1, f.output)
}

// watchReading shows how much of a large file was read, and lets a person interrupt that.
func watchReading(ctx context.Context, progress publisher.Progress) func(path string, size int64, file io.Reader) io.Reader {
	const large = 64 << 20 // bytes; a smaller file takes less than a second
	return func(path string, size int64, file io.Reader) io.Reader {
		if size < large {
			return file
		}
		return progress.Reading(ctx, "reading "+path, size, file)
	}
}

// printVerified prints the results and all errors but the worst one, which it returns.
func (a *app) printVerified(results []verify.Result, bundle string, several bool, output string) error {
	doc := verifiedFiles{Schema: "reprosign/verify-files/v1"}
	var failures []error
	for _, r := range results {
		schema := "reprosign/verify/v1"
		if r.Approval != nil {
			schema = "reprosign/verify-approved/v1" // a program that knows only the other one must not take it for that
		}
		doc.Files = append(doc.Files, verifyDocument{schema, r})
		if r.Err() != nil {
			failures = append(failures, a.adviseUpdate(r.Err(), bundle))
		}
	}
	doc.Verified = failures == nil
	var err error
	switch {
	case output != "json":
		for i := range results {
			a.printChecks(&results[i], i == 0)
		}
	case several:
		err = a.printJSON(doc)
	default:
		err = a.printJSON(doc.Files[0])
	}
	if err != nil {
		return err
	}
	return a.reportButWorst(failures)
}

// printChecks prints the checks of a file and the verdict. Those of the evidence are printed
// only for the first file.
func (a *app) printChecks(r *verify.Result, first bool) {
	steps, caveats := r.Steps, r.Caveats
	if !first {
		steps, caveats = r.OfFile()
	}
	for _, s := range steps {
		a.printStep("ok", s.What+": "+s.Detail)
	}
	a.printNotes(caveats)
	if !r.Verified {
		return
	}
	under := ""
	if serial := r.DecidedUnder(); serial != r.TrustedSerial {
		under = fmt.Sprintf("; decided under policy %d", serial)
	}
	switch {
	case r.Approval != nil:
		a.printReason(r.Approval)
		a.print("%s: %s%s", approvedVerdict(r.Approval, r.Unwitnessed()), r.Approval.Title(), under)
	case r.Index != nil:
		a.print("%s: %s%s", verdict(r.Unwitnessed()), r.Index.Summary, under)
	default:
		a.print("%s: %s of %s %s %s (%s)%s", verdict(r.Unwitnessed()), outputname.Short(r.Artifact.Name), r.Source, r.Version, r.Architecture, r.Suite, under)
	}
}

// verdict is the start of every line that reports a successful verification of what was rebuilt.
func verdict(unwitnessed bool) string {
	if unwitnessed {
		return "verified, unwitnessed"
	}
	return "verified"
}

// approvedVerdict is [verdict] for what was approved. No script takes the one for the other.
func approvedVerdict(a *verify.Approval, unwitnessed bool) string {
	if unwitnessed {
		return "verified as " + a.Summary + ", unwitnessed"
	}
	return "verified as " + a.Summary
}

func (a *app) printReason(of *verify.Approval) {
	a.printStep("note", fmt.Sprintf("the approvers' reason: %q", of.Reason))
}

// verifyFlags say what to verify, and what to expect of it.
type verifyFlags struct {
	options                    verify.Options
	want                       verify.Expected
	dir, tag, evidence, output string

	beside string // the evidence that check has found for a single file
}

func (f *verifyFlags) define(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.options.Name, "name", "", "name under which the file is published (default its file name)")
	cmd.Flags().StringVar(&f.options.Signature, "signature", "", "detached signature to compare with the one in the evidence")
	cmd.Flags().BoolVar(&f.options.Approvals.Accept, "accept-approved", false, "accept a file or a tag that was approved, not rebuilt")
	cmd.Flags().StringVar(&f.dir, "dir", "", "directory in which every file must have a valid signature and evidence")
	cmd.Flags().StringVar(&f.tag, "tag", "", "approved tag of the current Git repository")
	cmd.Flags().StringVar(&f.evidence, "evidence", "", "with --tag: its evidence (default NAME.evidence.json)")
	cmd.Flags().StringVar(&f.want.Suite, "suite", "", "with --dir or --tag: the suite that every file, or the tag, must belong to")
	cmd.Flags().StringVar(&f.want.Source, "source", "", "with --dir or --tag: the source that every file must be built from, or that the tag is of")
	cmd.Flags().StringVar(&f.want.Version, "version", "", "with --dir: the version, or the Git tag, that every file must belong to")
	outputFlag(cmd, &f.output, "text", "json")
}

// check refuses flags and arguments that do not go together.
func (f *verifyFlags) check(cmd *cobra.Command, args []string) error {
	if err := refuseEmpty(cmd, "dir", "tag", "evidence", "suite", "source", "version"); err != nil {
		return err
	}
	aboutFiles := len(args) > 0 || f.forOneFile()
	switch {
	case f.tag != "" && (aboutFiles || f.dir != "" || f.want.Version != ""):
		return errors.New("--tag verifies one tag; give no file, --dir, --name, --signature or --version with it, and name its evidence with --evidence")
	case f.tag != "":
		return nil
	case f.evidence != "":
		return errors.New("--evidence is for --tag; name the evidence of a file after the file")
	case f.dir != "" && aboutFiles:
		return errors.New("--dir verifies all files in the directory; give no file, --name or --signature with it")
	case f.dir != "":
		return nil
	case f.want != verify.Expected{}:
		return errors.New("--suite, --source and --version are for --dir; --suite and --source also for --tag")
	case len(args) == 0:
		return verify.ErrNoEvidence
	case len(args) == 1:
		var err error
		f.beside, err = verify.EvidenceBeside(args[0], f.options.Name)
		return err
	}
	return nil
}

// refuseEmpty refuses flags that are given without a value, as by a variable that is not set.
func refuseEmpty(cmd *cobra.Command, names ...string) error {
	for _, name := range names {
		if flag := cmd.Flags().Lookup(name); flag.Changed && flag.Value.String() == "" {
			return fmt.Errorf("--%s is empty", name)
		}
	}
	return nil
}

func (f *verifyFlags) forOneFile() bool { return f.options.Name != "" || f.options.Signature != "" }
