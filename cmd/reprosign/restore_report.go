package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/operate/backup"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

// restoreDocument is the result of a restore, for programs.
type restoreDocument struct {
	Schema     string      `json:"schema"`
	Backup     time.Time   `json:"backup,omitzero"` // when it was made
	Log        string      `json:"log"`             // origin before the restore
	Entries    int64       `json:"entries"`
	Moved      bool        `json:"moved"`
	NextLog    string      `json:"next_log,omitzero"` // verifier key
	PolicyFile string      `json:"policy_file,omitzero"`
	Lost       backup.Lost `json:"lost"`
}

func restoreDocumentOf(r backup.Restored) restoreDocument {
	d := restoreDocument{"reprosign/restore/v1", r.Made.Truncate(time.Second), r.Before.Log.Origin, r.Entries, r.Moved, "", r.Next.File, r.Lost}
	if r.Next.File != "" {
		d.NextLog = r.Next.Log.Key.String()
	}
	return d
}

// explainRestore returns an error with the remaining steps if signatures of admins are missing.
func (a *app) explainRestore(r backup.Restored, dryRun bool) error {
	what := fmt.Sprintf("log %s with %d entries, policy %d", r.Before.Log.Origin, r.Entries, r.Before.Serial)
	if !r.Made.IsZero() {
		what = fmt.Sprintf("backup of %s: %s", r.Made.Format(time.RFC3339), what)
	}
	switch {
	case dryRun:
		a.printStep("ok", what+"; it can be restored here, and nothing was changed")
		return nil
	case r.Moved:
		a.printStep("ok", what+"; it has moved here, the log continues, and nothing is lost")
		return nil
	}
	a.printStep("ok", what)
	a.explainLoss(r)
	if next := r.Next; next.Missing != "" {
		err := failure.Newf(failure.Denied, "the installation does not start yet: policy %d, which begins the next log, needs %s", next.Serial, next.Missing)
		err = failure.Advise(err, "then, here: reprosign restore --in-place%s (add --key ADMIN.pem to sign on this machine)", dirFlag(r.Place))
		err = failure.Advise(err, "each admin in turn, with the file of the one before: reprosign policy sign %s --previous %s --key ADMIN.pem --out %s --force",
			shellPath(next.File), shellPath(next.Previous), shellPath(next.Signed))
		return failure.Advise(err, "an admin on another machine needs two files, %s and %s; store the file that comes back as %s",
			shellPath(next.File), shellPath(next.Previous), shellPath(next.Signed))
	}
	a.printStep("ok", fmt.Sprintf("policy %d, in %s, ends that log and continues its entries in %s", r.Next.Serial, r.Next.File, r.Next.Log.Origin))
	a.hint("never start the old installation again")
	if witnesses := r.Next.Witnesses; !witnesses.IsZero() {
		a.warn("nothing is signed until %d of the witnesses (%s) know the next log: send them %s; each runs reprosign join policy.json --dir DIR and restarts, or replaces the old key in logs by %s",
			witnesses.Quorum, strings.Join(witnesses.Names(), ", "), shellPath(r.PolicyFile()), r.Next.Log.Key)
	}
	a.hint("when it runs, export and publish new trust files (reprosign trust export), and make a backup")
	return nil
}

func (a *app) explainLoss(r backup.Restored) {
	lost := r.Lost
	switch {
	case lost.Size > r.Entries:
		a.warn("at least %d entries of the log are lost: %s has a checkpoint of %d entries", lost.Size-r.Entries, lost.SeenBy, lost.Size)
	case lost.Size > 0:
		a.print("No loss is known: the largest checkpoint, from %s, has %d entries.", lost.SeenBy, lost.Size)
	default:
		a.print("How many later entries are lost is not known; no witness or evidence has shown a checkpoint.")
	}
	for _, file := range lost.Evidence {
		a.warn("the decision in %s is lost: submit its release, publish its index, or approve its file or tag again", file)
	}
	a.print("A file or tag name that was signed after entry %d stays taken only if --evidence has shown it.", r.Entries)
	for _, id := range lost.Unsigned {
		a.warn("release %s is decided and now gets no signature: the coordinator has it built again", id)
	}
	a.print("Repeat what was done after entry %d, in this order:", r.Entries)
	a.print("  1. changes of the policy after policy %d, above all the removal of stolen keys", r.Before.Serial)
	a.print("  2. withdrawals and exemptions")
	a.print("  3. new, extended and revoked signing keys: copy the newest certificates to %s", shellPath(r.Public("certificates")))
	a.print("  4. releases: publish each repository once, and submit the packages that it names")
}

func (a *app) startRestored(ctx context.Context, in setup.Installation) error {
	if !in.HasAddress(ctx) {
		a.warn("%s is not an address of this machine; give it that address, or run reprosign address IP%s", in.Address, dirFlag(in.Place))
	}
	if newest, err := in.DefaultData().HSMBackups.Newest(); err == nil && in.HSM != setup.SoftwareHSM {
		a.hint("if the HSM is lost too, reprosign hsm restore gives a new one its backup of %s", newest.Time.Format(time.RFC3339))
	}
	if in.System() {
		return a.installer(hsmFlags{}).Start(ctx, in, backup.Timers(in)...)
	}
	a.hint("start it: reprosign run %s", shellPath(in.Dir))
	return nil
}

// dirFlag returns the flag that names a place, with a space before it.
func dirFlag(p setup.Place) string {
	if p.System() {
		return ""
	}
	return " --dir " + shellPath(p.Dir)
}
