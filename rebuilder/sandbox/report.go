package sandbox

import (
	"errors"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// Report is the result of probing the host for isolation levels.
type Report struct {
	// Level is the strongest of the levels tried that works, or [attest.IsolationNone].
	Level attest.Isolation
	// Refused holds the reason for each level that was tried and does not work, strongest first.
	Refused []Refusal
}

// Refusal says why a level cannot be used on this host.
type Refusal struct {
	Level  attest.Isolation
	Reason error
}

// Err joins the reasons; it is nil when nothing was refused.
func (r Report) Err() error {
	errs := make([]error, 0, len(r.Refused))
	for _, f := range r.Refused {
		errs = append(errs, fmt.Errorf("%s: %w", f.Level, f.Reason))
	}
	return errors.Join(errs...)
}

// Cause returns one line that explains why stronger levels were refused. It is empty if
// nothing was refused.
func (r Report) Cause() string {
	var causes []string
	for _, f := range r.Refused {
		reason := strings.ReplaceAll(strings.TrimSpace(f.Reason.Error()), "\n", ", ")
		causes = append(causes, fmt.Sprintf("level %s: %s", f.Level, reason))
	}
	return strings.Join(causes, "; ")
}

// Advice returns instructions for getting a stronger level on this machine, from the first
// refusal that carries advice. It is empty if there is none.
func (r Report) Advice() string {
	if advised, ok := errors.AsType[*advisedError](r.Err()); ok {
		return advised.advice
	}
	return ""
}

// summary returns Cause as an error that carries Advice.
func (r Report) summary() error { return &advisedError{errors.New(r.Cause()), r.Advice()} }
