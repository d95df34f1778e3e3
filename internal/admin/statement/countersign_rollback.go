package statement

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// kindRollback is the [Approval].Kind of a rollback permission, by which the admins let an
// index return to older package versions (see [attest.Rollback]). The kind is internal, and
// occurs in no signed statement.
const kindRollback attest.ApprovalKind = "rollback"

// ApprovalOfRollback checks the rollback permission r, and returns it as an unsigned
// approval.
func ApprovalOfRollback(r attest.Rollback) (*Approval, error) {
	if err := checkReason(r.Reason); err != nil {
		return nil, err
	}
	if err := r.Check(); err != nil {
		return nil, failure.New(failure.Usage, err)
	}
	return wrapRollback(r, nil), nil
}

func wrapRollback(r attest.Rollback, signed *attest.Envelope) *Approval {
	terms := attest.Approval{Kind: kindRollback, Reason: r.Reason, Until: r.Until}
	return &Approval{Approval: terms, Rollback: &r, Envelope: signed, Effect: "permitted"}
}

// CountersignRollback shows the rollback permission in file, and after confirmation signs
// it with the keys in the files keys. It submits the permission if that then has enough
// signatures. copies are the paths of the admin's own copies of files that the permission
// names by digest; they are used to show what these files are.
func (c Client) CountersignRollback(ctx context.Context, file string, copies, keys []string) (*Approval, error) {
	a, names, err := readPermission(file, copies)
	if err != nil {
		return nil, err
	}
	conn, err := c.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	newest, err := c.Newest(ctx, conn)
	if err != nil {
		return nil, err
	}
	if err := newest.AdmitRollback(*a.Rollback); err != nil {
		return nil, err
	}
	if err := lookUpNames(ctx, conn, filesOfPermission(a.Rollback), names); err != nil {
		return nil, err
	}
	if err := c.confirmPermission(ctx, a, names); err != nil {
		return nil, err
	}
	return a, a.Approve(ctx, conn, newest, keys)
}

// SignRollbackOffline is like [Client.SignExemptionOffline] for a rollback permission.
func (c Client) SignRollbackOffline(ctx context.Context, file string, copies, keys []string, trusted *policy.Version) (*Approval, error) {
	a, names, err := readPermission(file, copies)
	if err != nil {
		return nil, err
	}
	if err := c.confirmPermission(ctx, a, names); err != nil {
		return nil, err
	}
	return a, a.signOffline(trusted, keys)
}

// readPermission returns the rollback permission in file, and the descriptions of the
// admin's copies by digest.
func readPermission(file string, copies []string) (*Approval, map[attest.Digest]string, error) {
	a := ParseApproval(file)
	if a == nil || a.Rollback == nil {
		return nil, nil, fmt.Errorf("%s is not a rollback", file)
	}
	names, err := nameCopies("rollback", filesOfPermission(a.Rollback), copies)
	return a, names, err
}

func filesOfPermission(r *attest.Rollback) []attest.Digest {
	files := slices.Concat(r.Replaces, r.Beside)
	for _, e := range r.Entries {
		files = append(files, e.SHA256)
	}
	return files
}

// confirmPermission shows a rollback permission to a countersigning admin, with the file
// names in names, and prompts for confirmation.
func (c Client) confirmPermission(ctx context.Context, a *Approval, names map[attest.Digest]string) error {
	describe := func(file attest.Digest) string {
		return fmt.Sprintf("%s, SHA-256 %v", cmp.Or(names[file], "a file whose name is not known here"), file)
	}
	r := a.Rollback
	c.Note("this lets index %s of suite %s go back, in the installation with the log %s", r.Index, r.Suite, r.Log)
	for _, e := range r.Entries {
		c.Note("back to %s %s for %s: %s", e.Name, words.Plain(e.Version), words.Plain(e.Architecture), describe(e.SHA256))
	}
	for _, file := range r.Replaces {
		c.Note("in place of %s", describe(file))
	}
	for _, file := range r.Beside {
		c.Note("the index must keep %s", describe(file))
	}
	c.Note("higher versions that have left the index by %v give way too", r.At)
	c.showTerms(a)
	return c.Ask(ctx, "Sign this rollback?")
}
