package main

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/failure"
)

func (a *app) indexExemptCommand() *cobra.Command {
	var w approving
	var until string
	cmd := &cobra.Command{
		Use:   "exempt (FILE|SHA256… --until DATE --reason TEXT | APPROVAL) --key KEY…",
		Short: "Allow packages without a decision in indexes for some time; takes several admins",
		Long: `Allow repository indexes to list package files that do not meet their rule, until a date at most 90 days away.
The exemption is for exactly these bytes, for example of a package that cannot be reproduced, or that is older
than one that was listed before. Withdrawn files stay refused. The newest approval about a file sets the end,
also if it is shorter than the one before.

This takes as many admins as a new policy. The first admin names the files and gives the reason, which is
public. The result is a file, the approval, with one signature for each key. The next admin signs that file. With
the last signature that is needed, the command sends it to the coordinator, and it goes into the log.`,
		Example: `  reprosign index exempt nvidia_1_amd64.deb --until 2027-03-01 --reason "cannot be rebuilt" --key alice.pem --out e.json
  reprosign index exempt e.json --key bob.pem`,
		Args: cobra.MinimumNArgs(1),
		RunE: a.do(func(ctx context.Context, args []string) error {
			if err := oneOf("output", w.output, "text", "json"); err != nil {
				return err
			}
			files := map[attest.Digest]string{}
			approval, signed, err := a.exemptionOf(args, until, w.reason, files)
			if err != nil {
				return err
			}
			conn, err := a.connect(ctx)
			if err != nil {
				return err
			}
			defer conn.Close()
			return a.exempt(ctx, conn, approval, signed, files, w)
		}),
	}
	w.flags(cmd)
	cmd.Flags().StringVar(&until, "until", "", "first day without the exemption, such as 2027-03-01, or a time in RFC 3339 (UTC)")
	a.takes(cmd, append(connection, "trust")...)
	return cmd
}

// exempt signs an exemption, and says what it changes. signed is nil for the first admin.
func (a *app) exempt(ctx context.Context, conn *bus.Conn, approval attest.Approval, signed *attest.Envelope, files map[attest.Digest]string, w approving) error {
	newest, err := a.newestPolicy(ctx, conn)
	if err != nil {
		return err
	}
	done := "exempt"
	var listable []string
	for _, file := range approval.Digests {
		found, err := withdrawableOrExempt(ctx, conn, file)
		if err != nil {
			return err
		}
		name := cmp.Or(files[file], "the file with SHA-256 "+file.String())
		if len(found.Withdrawals) == 0 {
			listable = append(listable, name)
		} else {
			a.warn("%s is withdrawn, which no exemption overrides; see reprosign withdraw lift", name)
		}
		if before := found.Exemption; before != nil {
			if before.Until <= attest.At(time.Now()) {
				a.hint("%s had an exemption, which ended at %v", name, before.Until)
			} else {
				done = "changed"
				a.hint("so far %s has an exemption until %v", name, before.Until)
			}
			if signed == nil { // it must be the newer one, also in the same second or by a slower clock
				approval.At = max(approval.At, before.At.Add(time.Second))
			}
		}
	}
	if signed, err = a.approve(ctx, conn, newest, approval, signed, w, done); signed == nil || err != nil {
		return err
	}
	switch {
	case approval.Until <= attest.At(time.Now()):
		a.warn("the approval is accepted, but it ended at %v: none of its files is exempt", approval.Until)
	case len(listable) == 0:
		a.hint("the approval is accepted; it has an effect if the withdrawals are lifted before %v", approval.Until)
	default:
		a.hint("exempt until %v: indexes may list %s", approval.Until, strings.Join(listable, ", "))
	}
	return a.printApproved(w, signed, approval)
}

// exemptionOf reads an exemption that others have signed, or writes one for files. It adds the
// paths of those files to files.
func (a *app) exemptionOf(what []string, until, reason string, files map[attest.Digest]string) (attest.Approval, *attest.Envelope, error) {
	none := attest.Approval{}
	if len(what) == 1 {
		if signed, approval, is := readApproval(what[0]); is {
			if approval.Kind != attest.ApprovalListing {
				return none, nil, failure.Usagef("%s approves something else: %s", what[0], approval.Kind)
			}
			if until+reason != "" {
				return none, nil, failure.Usagef("%s already has an end and a reason, which others signed: %v, %s", what[0], approval.Until, approval.Reason)
			}
			for _, d := range approval.Digests {
				a.hint("this exempts the file with SHA-256 %v", d)
			}
			a.hint("until %v; the reason that others signed: %s", approval.Until, approval.Reason)
			return approval, signed, nil
		}
	}
	targets, err := parseTargets(what)
	if err != nil { // its own hint is about releases
		return none, nil, failure.Advise(errors.Unwrap(err), "name package files or their SHA-256, or the approval that another admin has signed")
	}
	end, err := time.Parse(time.DateOnly, until)
	if err != nil {
		end, err = time.Parse(time.RFC3339, until)
	}
	if err != nil {
		return none, nil, failure.Usagef("--until is %q, must be a day such as 2027-03-01, or a time in RFC 3339", until)
	}
	approval := attest.Approval{Kind: attest.ApprovalListing, Reason: reason, At: attest.At(time.Now()), Until: attest.At(end)}
	if latest := approval.At.Add(attest.MaxExemption); approval.Until <= approval.At || approval.Until > latest {
		return none, nil, failure.Usagef("--until is %s; an exemption must end in the future and within 90 days, so by %v", until, latest)
	}
	for _, t := range targets {
		approval.Digests = append(approval.Digests, t.digest)
		files[t.digest] = t.file
	}
	attest.SortDigests(approval.Digests)
	if err := approval.Check(); err != nil {
		return none, nil, failure.New(failure.Usage, err)
	}
	return approval, nil, nil
}
