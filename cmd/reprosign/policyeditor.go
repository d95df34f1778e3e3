package main

import (
	"context"
	"fmt"
	"os"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/process"
	"github.com/reprosign/reprosign/internal/prompt"
)

const editorHeader = `# The next policy. Serial, previous, issued and expires are filled in.
# docs/spec/policy.md explains every line. Save the file and leave the editor to continue.
`

// openEditor lets a person change a policy in $EDITOR, until it is valid.
func (a *app) openEditor(ctx context.Context, p policy.Policy) (policy.Policy, error) {
	editor := a.variable("VISUAL")
	if editor == "" {
		editor = a.variable("EDITOR")
	}
	if editor == "" {
		return p, failure.Advise(failure.Usagef("nothing to change: no flag says what, and there is no $EDITOR"), "set EDITOR, or see reprosign policy edit --help")
	}
	text, err := p.YAML()
	if err != nil {
		return p, err
	}
	f, err := os.CreateTemp("", fmt.Sprintf("policy-%d-*.yaml", p.Serial))
	if err != nil {
		return p, fmt.Errorf("writing the policy for the editor: %w", err)
	}
	name := f.Name()
	if err := f.Close(); err != nil {
		return p, err
	}
	if err := os.WriteFile(name, append([]byte(editorHeader), text...), 0o600); err != nil {
		return p, fmt.Errorf("writing the policy for the editor: %w", err)
	}
	for {
		// A shell, because the variable may hold options too.
		streams := process.Streams{Stdin: a.stdin, Stdout: a.stderr, Stderr: a.stderr}
		if err := process.Run(ctx, streams, "sh", "-c", editor+` "$1"`, "editor", name); err != nil {
			return p, failure.Advise(err, "what you typed is in %s", name)
		}
		changed, err := readPolicy(name)
		if err == nil {
			err = changed.Check()
		}
		if err == nil {
			return changed.Policy, os.Remove(name)
		}
		if !a.interactive() {
			return p, failure.Advise(err, "what you typed is in %s", name)
		}
		a.report(err)
		answer, err := prompt.Line(ctx, "Edit it again? [yes]")
		if err != nil || answer != "" && answer != "y" && answer != "yes" {
			return p, failure.Advise(fmt.Errorf("the policy is not valid"), "what you typed is in %s", name)
		}
	}
}
