// Package approve obtains signatures for files and Git tags that nobody rebuilds, on the
// approval of enough people. It prints only through callbacks. Errors carry an exit status
// and advice; see [failure].
//
// The first approver calls [Approver.Begin], which writes an approval. Each further
// approver calls [Approver.Join] with their own copy of the file or tag. Neither needs a
// network. Then anybody who can connect to the coordinator calls [Sign], which can be
// called again after an interruption.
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
	"github.com/reprosign/reprosign/internal/format/savedtext"
)

var errNoApproval = errors.New("is not an approval of a file or a tag")

// Approval is the approvers' statement that a file or tag may be signed, with the
// signatures that it has so far. They are not verified.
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

// Find is like [Read] for an argument that need not be an approval. It returns nil if path
// cannot be read as one.
func Find(path string) *Approval {
	if !mayBeJSON(path) {
		return nil
	}
	a, _ := Read(path)
	return a
}

// mayBeJSON reports whether path is a regular file that begins with a brace, after optional
// white space. This check avoids reading a large disk image into memory, or consuming a
// pipe.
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
	_, _ = f.Read(start) // on an error, start has no brace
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

// checkCopy returns a usage error if file is empty although a approves a file, or is set
// although a approves a tag.
func (a *Approval) checkCopy(file string) error {
	switch {
	case a.Kind == attest.ApprovedFile && file == "":
		return failure.Advise(failure.Usagef("the approval is for the %s", a.Subject()), "pass the approval first, and then your copy of the file")
	case a.Kind == attest.ApprovedTag && file != "":
		return failure.Advise(failure.Usagef("the approval is for the %s, not for a file", a.Subject()), "name only the approval, and run the command in the repository")
	}
	return nil
}

// CopyBeside returns the path of the file with the approved name in the directory of path,
// the approval's file. It returns a usage error if there is no such file.
func (a *Approval) CopyBeside(path string) (string, error) {
	file := filepath.Join(filepath.Dir(path), filepath.Base(a.Name))
	if !osfile.Exists(file) {
		return "", failure.Usagef("the approval is for the %s, and there is no %s", a.Subject(), file)
	}
	return file, nil
}

// refusal adds an exit status and advice to err, a reason for refusing a, such as an error
// of [policy.Policy.Approve].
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
