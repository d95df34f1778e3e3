package verify

import (
	"fmt"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// Signed is a release or an approval whose evidence is valid.
type Signed struct {
	Release, Approval attest.Digest // exactly one is set
	Suite             string
	Publisher         string // empty for an approval
	Files             []attest.Artifact
}

// DescribeWithdrawal returns a sentence about the withdrawal w of file, or "" if w does not
// count for s because it is another publisher's.
func (s Signed) DescribeWithdrawal(file attest.Artifact, w evidencelayout.Withdrawn) string {
	if w.Role != attest.RoleAdmin && w.By != s.Publisher {
		return ""
	}
	return fmt.Sprintf("the file %s was withdrawn by %s %s: %s", artifactname.Short(file.Name), w.Role, w.By, w.Reason)
}

// Withdrawals finds the withdrawals that evidence cannot show. One withdrawn file makes all
// files of its release fail, because a rollback withdraws only the packages of a bad release.
// A nil *Withdrawals finds none. It is not safe for concurrent use.
type Withdrawals struct {
	Trust evidence.Trust
	// Paths are the files and directories that the user has named. If one of them lies in a
	// package repository, the repository's notices count.
	Paths []string
	// Server, if not nil, returns the description of a withdrawal in force that covers a
	// file of s, or "" if there is none.
	Server func(s Signed) (string, error)

	checked map[[2]attest.Digest]error // by Release and Approval
}

func (w *Withdrawals) checkRelease(r *evidence.Report) error {
	s := Signed{Release: r.Release, Suite: r.Request.Suite, Publisher: r.Request.Publisher}
	for _, file := range r.Decision.Files() {
		s.Files = append(s.Files, attest.Artifact{Name: file.Name, SHA256: file.SHA256})
	}
	return w.check(s)
}

func (w *Withdrawals) checkApproval(r *evidence.ApprovedReport) error {
	return w.check(Signed{Approval: r.ID, Suite: r.Approval.Suite, Files: []attest.Artifact{{Name: r.Approval.Name, SHA256: r.Approval.SHA256}}})
}

// check is like [Withdrawals.lookUp], but looks up each release and approval only once.
func (w *Withdrawals) check(s Signed) error {
	if w == nil {
		return nil
	}
	if w.checked == nil {
		w.checked = map[[2]attest.Digest]error{}
	}
	key := [2]attest.Digest{s.Release, s.Approval}
	if _, isKnown := w.checked[key]; !isKnown {
		w.checked[key] = w.lookUp(s)
	}
	return w.checked[key]
}

// lookUp returns an error if a file of s is withdrawn.
func (w *Withdrawals) lookUp(s Signed) error {
	for _, path := range w.Paths {
		if err := w.checkNotices(findNotices(path, s.Suite), s); err != nil {
			return err
		}
	}
	if w.Server == nil {
		return nil
	}
	description, err := w.Server(s)
	if err != nil || description == "" {
		return err
	}
	return errWithdrawn("the server", description)
}

// findNotices returns the path of the notices of suite in the repository that contains path, or "".
func findNotices(path, suite string) string {
	dir, err := filepath.Abs(path)
	if err != nil {
		return ""
	}
	for {
		notices := filepath.Join(dir, filepath.FromSlash(evidencelayout.NoticesPath(suite)))
		if osfile.Exists(notices) {
			return notices
		}
		if filepath.Dir(dir) == dir {
			return ""
		}
		dir = filepath.Dir(dir)
	}
}

// checkNotices returns an error if the notices at path withdraw a file of s. It ignores the
// notices that nobody in w.Trust has signed. path may be "".
func (w *Withdrawals) checkNotices(path string, s Signed) error {
	if path == "" {
		return nil
	}
	data, err := userfile.ReadFile(path, evidencelayout.MaxNotices)
	if err != nil {
		return err
	}
	notices, err := evidencelayout.ParseNotices(data)
	if err != nil {
		return failure.Advise(invalid(path, err), "download the repository again")
	}
	chain, err := w.Trust.Chain()
	if err != nil {
		return err
	}
	var known evidencelayout.Known
	known.Learn(notices, chain)
	for _, file := range s.Files {
		withdrawal, found := known.Withdrawal(file.SHA256, s.Publisher)
		if description := s.DescribeWithdrawal(file, withdrawal); found && description != "" {
			return errWithdrawn(path, description)
		}
	}
	return nil
}

func errWithdrawn(source, description string) error {
	return failure.Advise(refusedf("this version is withdrawn, according to %s: %s", source, words.Plain(description)),
		"do not use the files of this version; get a version that is not withdrawn")
}
