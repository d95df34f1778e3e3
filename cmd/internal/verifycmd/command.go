// Package verifycmd implements the command reprosign verify, which is also the root command
// of reprosign-verify.
package verifycmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// Program holds the dependencies that the enclosing program provides to the command.
type Program struct {
	*console.Console

	Settings Settings
	Progress Progress
	// FindWithdrawal queries a server; see [verify.Withdrawals]. It may be nil.
	FindWithdrawal func(verify.Signed) (string, error)
}

// Progress displays the progress of reading a large file.
type Progress interface {
	// Reading wraps from in a reader that displays its progress under the label what. The
	// reader must fail once ctx is done.
	Reading(ctx context.Context, what string, size int64, from io.Reader) io.Reader
	// Idle is called before the results are printed.
	Idle()
}

// New returns the command and its action. name is the full command as the user types it.
// The caller adds the flag --trust, and a RunE that calls the action.
func New(name string) (*cobra.Command, func(ctx context.Context, p Program, args []string) error) {
	var f flags
	cmd := &cobra.Command{
		Use:     name[strings.LastIndex(name, " ")+1:] + " (FILE | FILE… BUNDLE | --dir DIRECTORY | --tag NAME) --trust FILE",
		Short:   "Verify files and their evidence, offline",
		Long:    description,
		Example: fmt.Sprintf(examples, name),
		Args:    f.check,
	}
	f.define(cmd)
	return cmd, func(ctx context.Context, p Program, args []string) error { return p.verify(ctx, &f, args) }
}

func (p Program) verify(ctx context.Context, f *flags, args []string) error {
	trust, err := p.Settings.ReadTrust()
	if err != nil {
		return err
	}
	f.options.Approvals.Watch = watchReading(ctx, p.Progress)
	withdrawals := &verify.Withdrawals{Trust: trust, Paths: args, Server: p.FindWithdrawal}
	f.options.Expected.Withdrawals = withdrawals
	switch {
	case f.dir != "":
		withdrawals.Paths = []string{f.dir}
		gate, err := verify.Directory(f.dir, trust, f.options.Expected, f.options.Approvals)
		p.Progress.Idle()
		if ctx.Err() != nil {
			return failure.Newf(failure.Interrupted, "interrupted")
		}
		// gate is the verdict on the directory. A file that fails is recorded in gate, not
		// returned in err.
		if err != nil {
			return err
		}
		return p.printGate(gate, f.dir, f.output)
	case f.tag != "":
		bundle := cmp.Or(f.evidence, verify.TagEvidence(f.tag))
		read := func() ([]byte, error) { return gitsource.ReadTag(ctx, ".", f.tag) }
		result := verify.Tag(f.tag, read, bundle, trust, f.options.Expected, f.options.Approvals)
		// The argument false says that there are not several results.
		return p.printVerified([]verify.Result{result}, bundle, false, f.output)
	}
	return p.verifyFiles(ctx, f, args, trust)
}

func (p Program) verifyFiles(ctx context.Context, f *flags, args []string, trust evidence.Trust) error {
	// The last argument is the evidence file. If the user named only one file, flags.check
	// has already located its evidence.
	if len(args) == 1 {
		args = append(args, f.foundEvidence)
	}
	last := len(args) - 1
	files, err := userfile.Expand(args[:last])
	if err != nil {
		return err
	}
	if len(files) > 1 && f.hasSingleFileFlags() {
		return failure.Usagef("--name and --signature are for one file; you passed %d", len(files))
	}
	results := verify.Files(files, args[last], trust, f.options)
	p.Progress.Idle()
	if ctx.Err() != nil {
		return failure.Newf(failure.Interrupted, "interrupted")
	}
	return p.printVerified(results, args[last], len(files) > 1, f.output)
}

// watchReading returns a function that wraps the reader of a large file, so that its
// progress is shown and ctx can interrupt it. The function returns the readers of small
// files unchanged.
func watchReading(ctx context.Context, progress Progress) func(path string, size int64, file io.Reader) io.Reader {
	const large = 64 << 20 // bytes; a smaller file takes less than a second
	return func(path string, size int64, file io.Reader) io.Reader {
		if size < large {
			return file
		}
		return progress.Reading(ctx, "reading "+path, size, file)
	}
}
