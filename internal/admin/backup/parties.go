package backup

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/format/lostnames"
)

// The files of the ledger, which is the signer's verified copy of the log. forkedName
// records that the signer has seen a fork.
const (
	ledgerName = "log.jsonl"
	forkedName = "forked.txt"
)

// ledgerFiles lists the ledger's files. awaited.json holds state that the signer has seen,
// and that the log must show again.
var ledgerFiles = []string{ledgerName, "awaited.json", forkedName}

// endedSuffix marks files about an ended log that are kept only as evidence.
const endedSuffix = ".ended"

// endLedger renames the signer's copy of the log with this origin. A restore replaces that
// log with a next log under a new key, which the signer beside the coordinator then reads
// from its first entry. The signer uses the renamed copy to find out what it has signed for
// decisions that are now lost.
func endLedger(existing setup.Existing, origin string) error {
	for _, name := range ledgerFiles {
		ended := name + endedSuffix
		if name == ledgerName {
			ended = lostnames.EndedLog(origin)
		}
		if err := renameSignerFile(existing, name, ended); err != nil {
			return err
		}
	}
	return nil
}

func renameSignerFile(existing setup.Existing, from, to string) error {
	return osfile.IgnoreMissing(os.Rename(filepath.Join(existing.Data.Signer, from), filepath.Join(existing.Data.Signer, to)))
}

const onlyForSigners = "--evidence, and --trust with --in-place, are for the machine of a coordinator or a signer"

// checkWithoutCoordinator validates o for a machine without a coordinator. It rejects
// --database and --key, and --evidence unless the machine has a signer.
func (o RestoreOptions) checkWithoutCoordinator(existing setup.Existing) error {
	if o.Database != "" || len(o.Keys) > 0 {
		return failure.Usagef("--database and --key are for a coordinator's machine")
	}
	if len(o.Evidence) > 0 && !existing.RunsSigner() {
		return failure.Usagef(onlyForSigners)
	}
	for _, file := range o.Trust {
		if _, err := config.LoadPolicy(file); err != nil {
			return failure.Usagef("--trust: %w", err)
		}
	}
	return checkExist(o.Evidence)
}

// restorePartyInPlace is [RestoreInPlace] on a machine without a coordinator. If a policy
// in o.Trust begins a next log, it permits the signer to follow that log. It also unblocks
// a machine that a failed move or an unfinished restore has blocked from starting. It
// fails if there is neither a next log nor a block.
func (o RestoreOptions) restorePartyInPlace(ctx context.Context, r *Restored) error {
	existing := r.Existing
	if err := o.checkWithoutCoordinator(existing); err != nil {
		return err
	}
	if len(o.Trust) > 0 && !existing.RunsSigner() {
		return failure.Usagef(onlyForSigners)
	}
	blocked := checkBlocked(existing) != nil
	if !blocked && len(o.Trust) == 0 {
		return failure.Advise(failure.Usagef("%s has no coordinator, and only a coordinator can begin a next log", existing.Public("")),
			"run the command on a coordinator; a signer then follows with --trust and the coordinator's policy.json")
	}
	if err := checkStopped(ctx, existing, database{}); err != nil {
		return err
	}
	if err := o.updateSigner(r); err != nil {
		return err
	}
	if !blocked && r.Follows == "" {
		return failure.Advise(failure.Usagef("--trust: no policy begins a next log"), "take policy.json from the coordinator, after its restore has finished")
	}
	if o.DryRun {
		return nil
	}
	if blocked { // After a failed move, the witness may have cosigned on the other machine.
		if err := o.renewWitness(ctx, existing); err != nil {
			return err
		}
	}
	return unblock(existing)
}

// updateSigner stores, for this machine's signer, the revocations that it finds, and the
// withdrawals and signed file names in o.Evidence. It reports the revocations in
// r.Revocations. If the trust files begin a next log, it sets r.Follows, and permits the
// signer to follow that log. A dry run only sets r.Follows.
//
// It keeps the signer's copy of the log, so that a second call does not let a coordinator
// hide entries.
func (o RestoreOptions) updateSigner(r *Restored) (err error) {
	existing := r.Existing
	if !existing.RunsSigner() {
		return nil
	}
	// Do not load the pinned policy needlessly: its file may not have been in the backup.
	if len(o.Trust)+len(o.Evidence) == 0 {
		if !o.DryRun {
			r.Revocations, err = o.carryRevocations(existing, nil)
		}
		return err
	}
	chain, err := config.LoadPolicy(existing.Pinned)
	if err != nil {
		return err
	}
	pinned := chain.Newest()
	if err := addTrust(chain, o.Trust); err != nil {
		return err
	}
	if newest := chain.Newest(); newest.Log.Origin != pinned.Log.Origin {
		r.Follows = newest.Log.Origin
	}
	if o.DryRun {
		return nil
	}
	if r.Revocations, err = o.carryRevocations(existing, fingerprintsIn(chain)); err != nil {
		return err
	}
	// Keep the names of all signed files in the evidence, because only the coordinator's
	// database shows which of them are lost. The others are already bound to their content,
	// so keeping them does no harm.
	if err := keepForSigner(existing, o.collectFromEvidence(o.evidenceFiles(), chain)); err != nil {
		return err
	}
	// There is no next log, or an earlier call has permitted it already.
	if r.Follows == "" || r.Follows == existing.ConfirmedLog() {
		return nil
	}
	// Rename the record of a fork, because the signer stays halted while that file exists.
	if err := renameSignerFile(existing, forkedName, forkedName+endedSuffix); err != nil {
		return err
	}
	return existing.ConfirmLog(r.Follows)
}

// renewWitness gives the machine's witness, if it has one, a new key. With the old key and
// an outdated state, the witness could cosign a second history.
func (o RestoreOptions) renewWitness(ctx context.Context, existing setup.Existing) error {
	if !existing.RunsWitness() {
		return nil
	}
	request, err := existing.RenewWitness(ctx)
	if err != nil {
		return fmt.Errorf("giving the witness a new key: %w", err)
	}
	o.Warn("the witness has a new key, because the old one may have cosigned more; send the admins %s, for reprosign policy edit --replace-key", request)
	return nil
}
