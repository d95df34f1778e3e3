// Package approve has files and Git tags signed that nobody rebuilds, because enough people approve
// them. It prints nothing. Errors have a status and advice, see [failure].
//
// The first person calls [Approver.Begin], which writes an approval. Each further one calls
// [Approver.Join] with their own copy. Neither needs a network. Then anybody with access to the bus
// calls [Sign], which can be repeated wherever it was interrupted.
package approve

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/pure/savedtext"
)

var errNoApproval = errors.New("is not an approval of a file or a tag")

// Approval is an approval with the signatures that it has so far. They are not verified.
type Approval struct {
	attest.SigningApproval

	Envelope *attest.Envelope // nil until the first approver has signed
}

// Read reads a file that [Approver.Begin] has written, or the approval in a file of evidence.
func Read(path string) (*Approval, error) {
	data, err := userfile.ReadJSON(path, evidence.MaxBundle)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return nil, failure.New(failure.Usage, err)
	}
	var a *Approval
	if err == nil {
		a, err = parse(data)
	}
	if err != nil {
		return nil, failure.Usagef("%s %w: %w", path, errNoApproval, err)
	}
	return a, nil
}

// Find is [Read] for an argument that may be something else. It returns nil then.
func Find(path string) *Approval {
	if !mayBeJSON(path) {
		return nil
	}
	a, _ := Read(path)
	return a
}

// mayBeJSON keeps an image from being read into memory, and a pipe from being used up.
func mayBeJSON(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	start := make([]byte, 64)
	_, _ = f.Read(start) // after an error it has no brace
	return bytes.HasPrefix(bytes.TrimSpace(savedtext.Decode(start)), []byte("{"))
}

// parse reads an approval, or takes it out of its evidence.
func parse(data []byte) (*Approval, error) {
	e, err := parseEnvelope(data)
	if err != nil {
		return nil, err
	}
	approval, err := attest.ParseSigningApproval(e.Payload)
	if err != nil {
		return nil, err
	}
	return &Approval{approval, e}, nil
}

func parseEnvelope(data []byte) (*attest.Envelope, error) {
	if !evidence.IsApproved(data) {
		return attest.ParseEnvelope(data)
	}
	b, err := evidence.ParseApproved(data)
	if err != nil {
		return nil, err
	}
	return b.Approval()
}

// checkCopy refuses a command line that has no file for the approval of one, or a file for a tag.
func (a *Approval) checkCopy(file string) error {
	switch {
	case a.Kind == attest.ApprovedFile && file == "":
		return failure.Advise(failure.Usagef("the approval is for the %s", a.Subject()), "pass the approval first, and then your copy of the file")
	case a.Kind == attest.ApprovedTag && file != "":
		return failure.Advise(failure.Usagef("the approval is for the %s, not for a file", a.Subject()), "name only the approval, and run the command in the repository")
	}
	return nil
}

// CopyBeside returns the path of the file with the approved name that lies beside the approval at a path.
func (a *Approval) CopyBeside(path string) (string, error) {
	file := filepath.Join(filepath.Dir(path), filepath.Base(a.Name))
	if !osfile.Exists(file) {
		return "", failure.Usagef("the approval is for the %s, and there is no %s", a.Subject(), file)
	}
	return file, nil
}

// refusal adds the status and the next step to an error of [policy.Policy.Approve].
func (a *Approval) refusal(err error) error {
	var advice string
	switch {
	case errors.Is(err, policy.ErrTooFewApprovers):
		advice = "each further approver runs reprosign countersign with the approval and their key"
	case errors.Is(err, policy.ErrOtherLog):
		advice = "use the configuration of the installation that the approval is for, or make a new approval"
	}
	return failure.Advise(failure.Newf(failure.Refused, "the %s is refused: %w", a.Subject(), err), "%s", advice)
}
