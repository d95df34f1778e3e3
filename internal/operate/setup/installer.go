package setup

import (
	"context"
	"io"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

// Installer creates installations and adds to them. All fields but Ask are required.
type Installer struct {
	Driver  Driver
	Devices map[Kind]Device // other than the NetHSM

	// Ask asks a question at the terminal. It is nil if nobody is there to answer.
	Ask func(ctx context.Context, question string) (string, error)
	// KeyPassphrase returns the passphrase of a key that is imported. If file is empty, it asks.
	KeyPassphrase func(ctx context.Context, file, question string) ([]byte, error)

	// Note gets information, Hint what the person may do next, and Warn what is wrong.
	Note, Hint, Warn func(format string, args ...any)
	// Created gets the files that were created, even if an error follows.
	Created func([]File)
	// KeyRead is called before a key is imported, and KeyImported when the HSM signs with it.
	KeyRead, KeyImported func(*signingkey.Existing)
	// Output gets what systemctl prints.
	Output io.Writer
}

// Outcome is a plan with the files that were missing before the call. They have been created,
// unless it was a dry run.
type Outcome struct {
	Plan

	Missing []File
}

// create creates the missing files of a plan. Command is the one that continues after an error.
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
