package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/userfile"
	"github.com/reprosign/reprosign/internal/verify"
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
	var options verify.Options
	var want verify.Expected
	var dir, output string
	cmd := &cobra.Command{
		Use:   "verify (FILE… BUNDLE | --dir DIRECTORY) --trust FILE",
		Short: "Verify files and their evidence, offline",
		Long: `Verify a file and its evidence, offline, and print each check: the pinned policy, the request, the opening, every
vote, the decision, its entry in the log, and the OpenPGP signature over the file. Nothing in the bundle is trusted
without a check, and no network is used.

BUNDLE is the evidence of one release, and all files must be of that release. A file must have the name under which it
was decided, or the name that apt gives it. If yours has another name, give the right one with --name.
--signature compares a detached signature, binary or armored, with the one in the evidence.

--dir is the gate before an upload. Every file in and below the directory must be an artifact with its signature
NAME.asc beside it, such a signature, or the evidence *.evidence.json of these artifacts. Anything else fails, also
a hidden file or a link, and so does a directory without files. --suite, --source and --version keep the files of
other releases from passing. If a file of a release is missing, that is a warning.

With the evidence of a repository index, the file is an InRelease or Release file of apt, or a pacman database. The
last line then says how many of its packages were reproduced.

If the trust file names witnesses of the log, enough of them must have cosigned it in time. The verdict is
"unwitnessed" if these could all belong to the log's operator and one other.

The newest trust file verifies older evidence too, and the last line then names the policy of the decision. If keys or
rules have changed since, the evidence needs a proof, which reprosign evidence update adds.`,
		Example: `  reprosign verify hello_2.10-3_amd64.deb hello.evidence.json --trust trust.json
  reprosign verify hello_2.10-3_amd64.deb hello.evidence.json --trust trust.json --signature hello_2.10-3_amd64.deb.sig -o json
  reprosign verify *.deb hello.evidence.json --trust trust.json
  reprosign verify --dir dist --trust policy.json --source hello --version 1.2
  reprosign verify dists/stable/InRelease InRelease.evidence.json --trust trust.json`,
		Args: func(cmd *cobra.Command, args []string) error {
			for _, flag := range []string{"dir", "suite", "source", "version"} {
				if f := cmd.Flags().Lookup(flag); f.Changed && f.Value.String() == "" { // a variable that is not set
					return fmt.Errorf("--%s is empty", flag)
				}
			}
			switch {
			case dir != "" && (len(args) > 0 || options != verify.Options{}):
				return errors.New("--dir verifies all files in the directory; give no file, --name or --signature with it")
			case dir == "" && want != verify.Expected{}:
				return errors.New("--suite, --source and --version are for --dir")
			case dir == "" && len(args) < 2:
				return errors.New("name a file and its evidence; get the evidence with reprosign wait --evidence, or from the release's page")
			}
			return nil
		},
		RunE: a.do(func(_ context.Context, args []string) error {
			if err := oneOf("output", output, "text", "json"); err != nil {
				return err
			}
			trust, err := a.trust()
			if err != nil {
				return err
			}
			if dir != "" {
				gate, err := verify.Directory(dir, trust, want)
				if err != nil {
					return err
				}
				return a.printGate(gate, dir, output)
			}
			last := len(args) - 1
			files, err := userfile.Expand(args[:last])
			if err != nil {
				return err
			}
			if len(files) > 1 && options != (verify.Options{}) {
				return failure.Usagef("--name and --signature are for one file; %d are given", len(files))
			}
			return a.printVerified(verify.Files(files, args[last], trust, options), args[last], len(files) > 1, output)
		}),
	}
	cmd.Flags().StringVar(&options.Name, "name", "", "name under which the file is published (default its file name)")
	cmd.Flags().StringVar(&options.Signature, "signature", "", "detached signature to compare with the one in the evidence")
	cmd.Flags().StringVar(&dir, "dir", "", "directory in which every file must have a valid signature and evidence")
	cmd.Flags().StringVar(&want.Suite, "suite", "", "with --dir: the suite that every file must belong to")
	cmd.Flags().StringVar(&want.Source, "source", "", "with --dir: the source that every file must be built from")
	cmd.Flags().StringVar(&want.Version, "version", "", "with --dir: the version, or the Git tag, that every file must belong to")
	outputFlag(cmd, &output, "text", "json")
	a.takes(cmd, "trust")
	return cmd
}

// printVerified prints the results and all errors but the worst one, which it returns.
func (a *app) printVerified(results []verify.Result, bundle string, several bool, output string) error {
	doc := verifiedFiles{Schema: "reprosign/verify-files/v1"}
	var failures []error
	for _, r := range results {
		doc.Files = append(doc.Files, verifyDocument{"reprosign/verify/v1", r})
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
	return a.reportAllButWorst(failures)
}

// reportAllButWorst prints all errors but the worst one, which it returns.
func (a *app) reportAllButWorst(failures []error) error {
	worst := worstOf(failures)
	for _, err := range failures {
		if err != worst { //nolint:errorlint // this very error is reported by run
			a.report(err)
		}
	}
	return worst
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
	if r.Index != nil {
		a.print("%s: %s%s", verdict(r.Unwitnessed()), r.Index.Summary, under)
	} else {
		a.print("%s: %s of %s %s %s (%s)%s", verdict(r.Unwitnessed()), r.Artifact.Name, r.Source, r.Version, r.Architecture, r.Suite, under)
	}
}

// verdict is the start of every line that reports a successful verification.
func verdict(unwitnessed bool) string {
	if unwitnessed {
		return "verified, unwitnessed"
	}
	return "verified"
}
