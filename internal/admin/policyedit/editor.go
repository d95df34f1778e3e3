package policyedit

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
)

const editorHeader = `# The next policy. Serial, previous, issued and expires are filled in.
# docs/reference/policy.md explains every line. Save the file and exit the editor to continue.
`

// Editor is a text editor in which a person changes a policy.
type Editor struct {
	Command string // as in $EDITOR; it may include options
	Streams process.Streams
	// Retry is called with the reason why the text is not a valid policy, and reports
	// whether to reopen the editor. If it is nil, the editor opens once.
	Retry func(error) bool
}

// Edit opens p as YAML in the editor, and replaces p with the valid policy that the user
// saves. If editing fails, the text stays in a temporary file, which the error's advice
// names.
func (e Editor) Edit(ctx context.Context, p *policy.Policy) error {
	if e.Command == "" {
		return failure.Advise(failure.Usagef("nothing to change: no flag names a change, and $EDITOR is not set"), "set EDITOR, or see reprosign policy edit --help")
	}
	text, err := p.YAML()
	if err != nil {
		return err
	}
	f, err := os.CreateTemp("", fmt.Sprintf("policy-%d-*.yaml", p.Serial))
	if err == nil {
		_, err = f.WriteString(editorHeader + string(text))
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		return fmt.Errorf("writing the policy for the editor: %w", err)
	}
	if *p, err = e.editUntilValid(ctx, f.Name()); err != nil {
		return failure.Advise(err, "what you typed is in %s", f.Name())
	}
	return os.Remove(f.Name())
}

func (e Editor) editUntilValid(ctx context.Context, file string) (policy.Policy, error) {
	for {
		// The shell splits the options in Command. "editor" is its $0, and file its $1.
		if err := process.Run(ctx, e.Streams, "sh", "-c", e.Command+` "$1"`, "editor", file); err != nil {
			return policy.Policy{}, err
		}
		d, err := Read(file)
		if err == nil {
			err = d.Check()
		}
		if err == nil || e.Retry == nil {
			return d.Policy, err
		}
		if !e.Retry(err) {
			return d.Policy, errors.New("the policy is not valid")
		}
	}
}
