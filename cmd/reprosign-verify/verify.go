package main

import (
	"context"
	"io"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/cmd/internal/verifycmd"
)

func (a *app) verifyCommand() *cobra.Command {
	var settings verifycmd.Settings
	cmd, action := verifycmd.New("reprosign-verify")
	cmd.RunE = a.runE(func(ctx context.Context, args []string) error {
		return action(ctx, verifycmd.Program{Console: &a.Console, Settings: settings, Progress: progress{&a.Console}}, args)
	})
	cmd.Flags().StringVar(&settings.Trust, "trust", "", "trust file: the admins' newest trust.json or signed policy; an older one may still trust stolen keys")
	return cmd
}

// otherCommand matches a mention of a command that the full program reprosign has, and this
// program lacks.
var otherCommand = regexp.MustCompile(`\breprosign (attach|evidence|fetch|policy|sign|wait) `)

// rewordHint adapts a hint that was written for reprosign to a user who has only this
// program.
func rewordHint(hint string) string {
	hint = strings.NewReplacer("reprosign verify ", "reprosign-verify ", "requires a newer reprosign", "requires a newer version of this program").Replace(hint)
	if otherCommand.MatchString(hint) {
		hint += " (reprosign is a separate program; if you do not have it, ask the publisher)"
	}
	return hint
}

// progress implements [verifycmd.Progress] with one line for each file. Its readers fail
// once their context ends, so that the user can interrupt the hashing of a large file.
type progress struct{ *console.Console }

func (p progress) Reading(ctx context.Context, what string, _ int64, from io.Reader) io.Reader {
	p.Say("progress", what)
	return readFunc(func(b []byte) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		return from.Read(b)
	})
}

func (progress) Idle() {}

type readFunc func([]byte) (int, error)

func (f readFunc) Read(b []byte) (int, error) { return f(b) }
