package statement

import (
	"cmp"
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
)

// Exempt signs an exemption, which lets indexes list files for a limited time although they
// were not rebuilt. keys names the files with the admin keys to sign with. Exempt submits
// the exemption if it then has enough signatures.
//
// For the first admin, args are package files or their digests, and reason and until are
// required. until is a day, or a time in RFC 3339. For the other admins, args is just the
// file with the exemption, which may also come from [Client.ExemptNames].
//
// listable has the names of the exempted files that are not withdrawn. It is nil for an
// exemption by name.
func (c Client) Exempt(ctx context.Context, args []string, until, reason string, keys []string) (a *Approval, listable []string, err error) {
	a, paths, err := findExemption(args, until, reason)
	if err != nil {
		return nil, nil, err
	}
	return c.exempt(ctx, a, paths, keys)
}

// exempt shows the exemption a, and signs it after confirmation, as described at
// [Client.Exempt]. names has the locally known names of its files.
func (c Client) exempt(ctx context.Context, a *Approval, names map[attest.Digest]string, keys []string) (_ *Approval, listable []string, _ error) {
	conn, err := c.Connect(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer conn.Close()
	newest, err := c.Newest(ctx, conn)
	if err != nil {
		return nil, nil, err
	}
	// An envelope means that another admin has signed first.
	if a.Envelope != nil {
		if err := c.showExemption(ctx, conn, a, names); err != nil {
			return nil, nil, err
		}
	}
	// This is an exemption of package names, not of files.
	if a.Names != nil {
		return a, nil, c.approveNames(ctx, conn, newest, a, keys)
	}
	a.Effect = "exempt"
	for _, file := range a.Digests {
		name := cmp.Or(names[file], "the file with SHA-256 "+file.String())
		found, err := query.Target{Digest: file}.Withdrawable(ctx, conn)
		if err != nil {
			return nil, nil, err
		}
		if len(found.Withdrawals) == 0 {
			listable = append(listable, name)
		} else {
			c.Warn("%s is withdrawn, which no exemption overrides; see reprosign withdraw lift", name)
		}
		if err := query.WarnIfContradicted(ctx, conn, file, name, c.Warn); err != nil {
			return nil, nil, err
		}
		// This may change a.Effect and a.At.
		if err := c.supersede(ctx, conn, a, file, name); err != nil {
			return nil, nil, err
		}
	}
	if err := c.Ask(ctx, "Sign this exemption?"); err != nil {
		return nil, nil, err
	}
	return a, listable, a.Approve(ctx, conn, newest, keys)
}

// supersede prepares a to replace the earlier exemption of file, if there is one. It shows
// that exemption, and sets a.Effect to "changed" if it has not ended yet. Of several
// exemptions of a file, the newest counts. So if a is still unsigned, supersede also moves
// a.At after the time of the earlier exemption.
func (c Client) supersede(ctx context.Context, conn *bus.Conn, a *Approval, file attest.Digest, name string) error {
	earlier, err := conn.Exemption(ctx, file)
	if earlier == nil { // There is no earlier exemption, or the query has failed.
		return err
	}
	if earlier.Until <= attest.At(time.Now()) {
		c.Note("%s had an exemption, which ended at %v", name, earlier.Until)
	} else {
		a.Effect = "changed"
		c.Note("so far %s has an exemption until %v", name, earlier.Until)
	}
	if a.Envelope == nil { // a must be newer, even within a second or with a slow clock
		a.At = max(a.At, earlier.At.Add(time.Second))
	}
	return nil
}

// findExemption reads the exemption that args names, which other admins have signed. If
// args are files or digests instead, it returns a new exemption, and the paths of the files
// by digest.
func findExemption(args []string, until, reason string) (*Approval, map[attest.Digest]string, error) {
	var a *Approval
	if len(args) == 1 {
		var err error
		if a, err = readApproval(args[0], attest.ApprovalListing, kindNames); err != nil {
			return nil, nil, err
		}
	}
	if a == nil {
		return newExemption(args, until, reason, attest.At(time.Now()))
	}
	if until+reason != "" {
		return nil, nil, failure.Usagef("%s already has an end and a reason, which others signed: %v, %s", args[0], a.Until, a.Reason)
	}
	return a, map[attest.Digest]string{}, nil
}

func newExemption(files []string, until, reason string, now attest.Time) (*Approval, map[attest.Digest]string, error) {
	targets, err := query.ParseTargets(files)
	if err != nil { // drop its advice, which is about releases
		return nil, nil, failure.Advise(failure.Usagef("%v", err), "name package files or their SHA-256, or the approval that another admin has signed; for all versions of a package, pass --package")
	}
	period, err := periodUntil(until, now)
	if err != nil {
		return nil, nil, err
	}
	exemption := attest.Approval{Kind: attest.ApprovalListing, Reason: reason, At: period.At, Until: period.Until}
	paths := map[attest.Digest]string{}
	for _, t := range targets {
		exemption.Digests = append(exemption.Digests, t.Digest)
		paths[t.Digest] = t.File
	}
	a, err := newApproval(exemption)
	return a, paths, err
}

// periodUntil parses until, the value of --until, and returns the period of an exemption
// that begins at now.
func periodUntil(until string, now attest.Time) (attest.Period, error) {
	end, err := time.Parse(time.DateOnly, until)
	if err != nil {
		end, err = time.Parse(time.RFC3339, until)
	}
	if err != nil {
		return attest.Period{}, failure.Usagef("--until is %q, must be a day such as 2027-03-01, or a time in RFC 3339", until)
	}
	period := attest.Period{At: now, Until: attest.At(end)}
	if latest := now.Add(attest.MaxExemption); period.Until <= now || period.Until > latest {
		return attest.Period{}, failure.Usagef("--until is %s; an exemption must end in the future and within 90 days, so by %v", until, latest)
	}
	return period, nil
}
