package installcheck

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// refusalFile is in the state directory itself, because a refused package may belong to no repository.
const refusalFile = "last-refusal.json"

// maxRefusedPackages limits the packages that a [Refusal] lists.
const maxRefusedPackages = 100

// Refusal describes the last transaction of a package manager that reprosign-verify's hook
// has stopped. Its JSON is part of the output of reprosign-verify status.
type Refusal struct {
	At       attest.Time        `json:"at"`
	Manager  policy.IndexFormat `json:"manager"`
	Reason   string             `json:"reason"`
	Packages []RefusedPackage   `json:"packages,omitzero"`
	// NextPassed is when the first later transaction passed. That transaction may have had other packages.
	NextPassed attest.Time `json:"nextPassed,omitzero"`
}

// RefusedPackage is a package that failed the check and stopped a transaction.
type RefusedPackage struct {
	Name       string        `json:"name"`
	Version    string        `json:"version,omitzero"`
	SHA256     attest.Digest `json:"sha256,omitzero"`
	Repository string        `json:"repository,omitzero"`
	Reason     string        `json:"reason"`
}

// LastRefusal returns the last transaction that a hook has stopped, or nil if there is none.
func (m *Machine) LastRefusal() (*Refusal, error) {
	var last Refusal
	err := readJSON(m.refusalPath(), &last)
	if err != nil {
		return nil, osfile.IgnoreMissing(err)
	}
	return &last, nil
}

func (m *Machine) refusalPath() string { return filepath.Join(m.State, refusalFile) }

func (m *Machine) forgetRefusal() error { return osfile.IgnoreMissing(os.Remove(m.refusalPath())) }

// recordOutcome keeps the result of [Machine.Check] for the status. A failure to store it changes no verdict.
func (m *Machine) recordOutcome(manager policy.IndexFormat, verdicts []Verdict, checkErr error) {
	refusal := describeRefusal(verdicts, checkErr)
	var err error
	if refusal == nil {
		err = m.recordPassed()
	} else {
		refusal.At = attest.At(m.Now())
		refusal.Manager = manager
		err = writeJSON(m.refusalPath(), refusal)
	}
	if err != nil {
		m.Warning(fmt.Errorf("recording this transaction for the status: %w", err))
	}
}

// recordPassed sets NextPassed in the stored refusal, if there is one and the field is not
// set yet.
func (m *Machine) recordPassed() error {
	last, err := m.LastRefusal()
	if last == nil || last.NextPassed != 0 {
		return err
	}
	last.NextPassed = attest.At(m.Now())
	return writeJSON(m.refusalPath(), last)
}

// describeRefusal converts the result of [Machine.Check] into a [Refusal]. It returns nil
// if the transaction may continue.
func describeRefusal(verdicts []Verdict, checkErr error) *Refusal {
	if errors.Is(checkErr, ErrOnlyWarn) {
		return nil
	}
	if checkErr != nil {
		return &Refusal{Reason: shorten(checkErr.Error())}
	}
	var refused []RefusedPackage
	for _, v := range verdicts {
		if v.Refused() {
			p := v.Package
			refused = append(refused, RefusedPackage{shorten(p.Name), shorten(p.Version), p.SHA256, v.Repository, shorten(v.Err.Error())})
		}
	}
	if len(refused) == 0 {
		return nil
	}
	return &Refusal{Reason: words.Count(len(refused), "package") + " did not verify", Packages: refused[:min(len(refused), maxRefusedPackages)]}
}

// shorten makes a text fit for JSON and for a status line. A server may have written parts of the text.
func shorten(text string) string {
	return fmt.Sprintf("%.1000s", words.Plain(strings.ReplaceAll(text, "\n", "; ")))
}
