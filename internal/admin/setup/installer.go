package setup

import (
	"context"
	"io"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

// Installer creates installations and adds to them. Its fields connect it to the signing
// devices and to the user. Ask may be nil.
type Installer struct {
	Driver  Driver
	Devices map[Kind]Device // other than the NetHSM

	// Ask prompts the user at the terminal, and returns the reply. It is nil if there is no
	// terminal.
	Ask func(ctx context.Context, question string) (string, error)
	// KeyPassphrase returns the passphrase of a key to import. It reads file or, if that is
	// empty, prompts with question.
	KeyPassphrase func(ctx context.Context, file, question string) ([]byte, error)

	// Note prints information, Hint a suggested next step, and Warn a warning.
	Note, Hint, Warn func(format string, args ...any)
	// Created is called with the files that were created, even if an error follows.
	Created func([]File)
	// KeyRead is called before a key is imported, and KeyImported after the HSM has the key
	// and can sign with it.
	KeyRead, KeyImported func(*signingkey.Existing)
	// Output receives the output of child processes, such as systemctl.
	Output io.Writer
}

// Outcome is the result of an installation step: the [Plan], which lists all files of the
// installation, and the files that were missing before the step. If the step succeeded and
// was not a dry run, it has created the missing files.
type Outcome struct {
	Plan

	Missing []File
}

// create creates the missing files of plan, and passes them to i.Created. The advice of an
// error names command as the way to resume.
func (i Installer) create(ctx context.Context, plan Plan, command string) error {
	created, err := plan.Make(ctx)
	i.Created(created)
	return failure.Advise(err, "nothing is lost: fix the cause and run %s again, and it continues", command)
}

// checkInstalled returns an error if the machine lacks a program or a unit of the plan.
func checkInstalled(place Place, plan Plan) error {
	for _, s := range plan.Services {
		if _, err := process.Beside("reprosign-" + s.Name); err != nil {
			return err
		}
	}
	if place.System() {
		return checkUnits(plan)
	}
	return nil
}
