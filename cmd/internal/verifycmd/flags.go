package verifycmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/client/verify"
)

// flags holds the command's flags, which select the files to verify and the expected
// results.
type flags struct {
	options                    verify.Options
	dir, tag, evidence, output string

	foundEvidence string // evidence file that check found next to a single file argument
}

func (f *flags) define(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.options.Name, "name", "", "name under which the file is published (default its file name)")
	cmd.Flags().StringVar(&f.options.Signature, "signature", "", "detached signature to compare with the signature in the evidence")
	cmd.Flags().BoolVar(&f.options.Approvals.Accept, "accept-approved", false, "accept a file or a tag that was approved, not rebuilt")
	cmd.Flags().StringVar(&f.dir, "dir", "", "directory in which every file must have a valid signature and evidence")
	cmd.Flags().StringVar(&f.tag, "tag", "", "approved tag of the current Git repository")
	cmd.Flags().StringVar(&f.evidence, "evidence", "", "with --tag: its evidence (default NAME.evidence.json)")
	cmd.Flags().StringVar(&f.options.Expected.Suite, "suite", "", "the suite that every file, or the tag, must belong to")
	cmd.Flags().StringVar(&f.options.Expected.Source, "source", "", "the source that every file must be built from, or that the tag must belong to")
	cmd.Flags().StringVar(&f.options.Expected.Version, "version", "", "the version, or the Git tag, that every file must belong to")
	cmd.Flags().IntVar(&f.options.Expected.Operators, "operators", 0, "minimum number of operators that must have built every file (default the policy's threshold)")
	cmd.Flags().BoolVar(&f.options.Expected.Witnessed, "witnessed", false, `refuse the verdict "unwitnessed"`)
	console.OutputFlag(cmd, &f.output, "text", "json")
}

// check returns an error if the flags and arguments conflict. For a single file argument,
// it also sets f.foundEvidence.
func (f *flags) check(cmd *cobra.Command, args []string) error {
	if err := console.RefuseEmpty(cmd, "dir", "tag", "evidence", "suite", "source", "version"); err != nil {
		return err
	}
	aboutFiles := len(args) > 0 || f.hasSingleFileFlags()
	switch {
	case cmd.Flags().Changed("operators") && f.options.Expected.Operators < 1:
		return fmt.Errorf("--operators is %d, must be at least 1", f.options.Expected.Operators)
	case f.tag != "" && (aboutFiles || f.dir != "" || f.options.Expected.Version != ""):
		return errors.New("--tag verifies one tag; pass no file, --dir, --name, --signature or --version with it, and name its evidence with --evidence")
	case f.tag != "":
		return nil
	case f.evidence != "":
		return errors.New("--evidence is for --tag; to verify a file, pass the file first and then its evidence")
	case f.dir != "" && aboutFiles:
		return errors.New("--dir verifies all files in the directory; pass no file, --name or --signature with it")
	case f.dir != "":
		return nil
	case len(args) == 0:
		return verify.ErrNoEvidence
	case len(args) == 1:
		// As the root command of reprosign-verify, cmd also receives a mistyped subcommand
		// as its argument.
		if cmd.HasSubCommands() && !osfile.NameExists(args[0]) {
			return failure.Usagef("%q is neither a file nor a command; see --help", args[0])
		}
		var err error
		f.foundEvidence, err = verify.EvidenceBeside(args[0], f.options.Name)
		return err
	}
	return nil
}

func (f *flags) hasSingleFileFlags() bool { return f.options.Name != "" || f.options.Signature != "" }
