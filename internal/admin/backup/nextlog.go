package backup

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// The files, beside the settings, that hold the next policy until enough admins have signed
// it.
const (
	unsignedDraft = "next-policy.yaml"
	signedDraft   = "next-policy.json"
)

// stampLayout formats the time of a restore as 14 digits, for example for the serial and
// the origin of the next policy.
const stampLayout = "20060102150405"

// NextLog is the policy with which a restore ends the log and begins the next one. A backup
// may lack the log's newest entries, so continuing under the old key could fork the log.
// The next log therefore has a new key and a new origin (its name).
type NextLog struct {
	policy.Policy

	// File is the path of the file that contains the policy.
	File string
	// Missing describes the signatures that the policy lacks, and is empty if it is in
	// force. If it is not empty, the admins must sign File, whose predecessor is in the
	// file Previous, and store the result as Signed.
	Missing          string
	Previous, Signed string
}

// extendAndCheckOptions adds the policies in o.Trust and o.Evidence to chain, and sets
// Before, Policies and Dropped in r. It then checks that the newest policy is not issued in
// the future, and that o.Keys belong to its admins.
func (o RestoreOptions) extendAndCheckOptions(chain *policy.Chain, r *Restored) (err error) {
	if err := addTrust(chain, o.Trust); err != nil {
		return err
	}
	if err := checkExist(o.Evidence); err != nil {
		return err
	}
	if r.Dropped, err = o.addPublished(chain); err != nil {
		return err
	}
	newest := chain.Newest()
	r.Before = newest
	r.Policies = chain.Since(r.OwnPolicy - 1)
	// Only a wrong clock is an error here, not an expired policy.
	if err := newest.InForce(attest.At(time.Now())); err != nil && attest.At(time.Now()) < newest.Issued {
		return failure.Advise(err, "set the clock of this machine")
	}
	for _, file := range o.Keys {
		if _, err := policyedit.LoadKeyOf(file, newest.Admins.Keys); errors.Is(err, policyedit.ErrUnknownKey) {
			err = failure.Usagef("--key: %s is not the key of an admin of policy %d: %s", file, newest.Serial, words.Names(newest.Admins.Keys))
			return failure.Mark(err, policyedit.ErrNotAdmin)
		} else if err != nil {
			return failure.New(failure.Usage, err)
		}
	}
	return nil
}

// beginNextLog ends the log on a coordinator's machine, prepares the next log, and fills
// in r. It determines what was lost, stores the lost names of signed files, withdrawals
// and revocations for the next log, and signs the next policy. If signatures are missing,
// the installation stays blocked from starting, and a later call finishes the work. A dry
// run only checks the database and the options.
//
// adminDSNFile is usually empty. It is set if a separate database was recovered on another
// server, and has the admin's connection string for that server.
func (o RestoreOptions) beginNextLog(ctx context.Context, r *Restored, adminDSNFile string) (err error) {
	in := r.Existing
	db, switchToDB, err := openRecovered(ctx, in, adminDSNFile)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.close()) }()
	// Nothing may continue the old log: neither a process of this machine, nor another
	// coordinator that is connected to the database.
	if err := checkStopped(ctx, in, db); err != nil {
		return err
	}
	if err := checkAlone(ctx, db); err != nil {
		return err
	}
	if db.isMissing() { // The pinned policy may be much older than the lost database's newest policy.
		o.Trust = append(policyFiles(in), o.Trust...)
	}

	// Find out what is lost, including what an earlier call has found.
	lossOfEarlierCall, err := readKnownLoss(in.Place)
	if err != nil {
		return err
	}
	o.Evidence = lossOfEarlierCall.withEvidence(o.Evidence)
	o.droppedEarlier = lossOfEarlierCall.DropPolicy
	chain, err := o.examine(ctx, r, db)
	if err != nil {
		return err
	}
	lossOfEarlierCall.addTo(&r.Lost)
	if o.DryRun {
		// Check that the admin keys can be loaded, and report their owners.
		_, err = o.loadKeys(in.Place, policyedit.Draft{Policy: r.Before.Policy})
		return err
	}

	// The changes begin here. An unfinished move becomes an ordinary restore, and so can no
	// longer continue the old log.
	if err := errors.Join(giveUpMove(in.Place), makeWorkDir(in.Place)); err != nil {
		return err
	}
	if err := o.storeKnownLoss(in.Place, r.Lost); err != nil {
		return err
	}
	if err := o.carryOver(ctx, r, db, chain); err != nil {
		return err
	}
	if err := o.recordHosts(r, chain); err != nil {
		return err
	}
	if err := recordDropped(r); err != nil {
		return err
	}
	o.warnOfLostKeys(in, r.Before)
	o.warnOfRetiredRebuilder(in, chain)
	if hasMoved(in) { // After a failed move, the witness may have cosigned on the other machine.
		if err := o.renewWitness(ctx, in); err != nil {
			return err
		}
	}
	// signNextPolicy unblocks the installation if the policy gets enough signatures.
	if err := in.Block("this installation waits for the policy of its next log; run " + inPlaceCommand(in.Place)); err != nil {
		return err
	}
	// Store the database's address and the policies now, because the next call may lack
	// --database and --trust.
	if err := errors.Join(switchToDB(), pin(in.Place, chain)); err != nil {
		return err
	}
	r.Next, err = o.signNextPolicy(ctx, in, chain)
	return err
}

// examine sets r.Before and r.Entries from db, and r.OwnPolicy if that is still zero.
// Except in a dry run, it also sets r.Lost. It returns the chain of known policies,
// including those in o.Trust and o.Evidence.
func (o RestoreOptions) examine(ctx context.Context, r *Restored, db database) (*policy.Chain, error) {
	chain, dbPolicySerial, err := knownPolicies(ctx, r.Existing, db)
	if err != nil {
		return nil, err
	}
	if r.OwnPolicy == 0 { // No backup was read.
		r.OwnPolicy = dbPolicySerial
	}
	if err := o.extendAndCheckOptions(chain, r); err != nil {
		return nil, err
	}
	if !o.DryRun {
		// Since(dbPolicySerial-1) is the database's newest policy and all later ones.
		if r.Lost, err = o.findLost(ctx, r.Existing, db, chain.Since(dbPolicySerial-1)); err != nil {
			return nil, err
		}
	}
	// Read the size after querying the witnesses, because another coordinator may add
	// entries meanwhile.
	r.Entries, err = db.entries(ctx)
	return chain, err
}

// signNextPolicy signs the next policy with the available admin keys.
//
// If the policy then has enough signatures, signNextPolicy adds it to chain, and brings it
// into force with [commitNextLog]. Otherwise it sets next.Missing, and leaves the draft
// and the previous policy in files for the other admins. Missing signatures are not an
// error.
func (o RestoreOptions) signNextPolicy(ctx context.Context, in setup.Existing, chain *policy.Chain) (next NextLog, err error) {
	before := policyedit.Draft{Policy: chain.Newest().Policy, Envelope: chain.Newest().Envelope}
	draft, err := nextDraft(ctx, in.Place, chain.Newest())
	if err != nil {
		return next, err
	}
	keys, err := o.loadKeys(in.Place, before)
	if err != nil {
		return next, err
	}
	// The empty callback ignores a key that has signed the draft already.
	if err := draft.Sign(keys, func(string) {}); err != nil {
		return next, err
	}
	next = NextLog{Policy: draft.Policy, File: in.Public(unsignedDraft), Signed: in.Public(signedDraft)}
	if draft.Envelope != nil {
		next.File = next.Signed
		if err := storeDraft(next.File, draft); err != nil {
			return next, err
		}
	}
	if tally := policyedit.Count(before.Admins, draft.Envelope); tally.Missing > 0 {
		next.Missing = tally.String()
		next.Previous = policyFile(in.Place, before.Serial)
		return next, storeDraft(next.Previous, before)
	}
	if err := chain.Add(draft.Envelope); err != nil {
		return next, fmt.Errorf("%s: %w", next.File, err)
	}
	next.File = policyFile(in.Place, draft.Serial)
	if err := storeDraft(next.File, draft); err != nil {
		return next, err
	}
	return next, commitNextLog(in, chain, before.Log.Origin)
}

// commitNextLog installs the new log key, pins the newest policy, and unblocks the
// installation. ended is the origin of the old log. The old log cannot continue afterwards:
// the coordinator logs a pinned policy before it signs a checkpoint, and is no longer
// configured with the old key.
func commitNextLog(in setup.Existing, chain *policy.Chain, ended string) error {
	key, err := os.ReadFile(workFile(in.Place, nextKeyName))
	if err != nil {
		return err
	}
	defer clear(key)
	if err := in.ReplaceLogKey(key); err != nil {
		return err
	}
	if err := endLedger(in, ended); err != nil {
		return err
	}
	if err := pin(in.Place, chain); err != nil {
		return err
	}
	if err := removeDrafts(in.Place); err != nil {
		return err
	}
	return unblock(in)
}

// nextDraft returns the draft of the next policy from an earlier call, which admins may
// have signed since. If there is no usable draft, it generates a new log key and creates
// one.
func nextDraft(ctx context.Context, p setup.Place, before *policy.Version) (policyedit.Draft, error) {
	if key, err := config.LoadKey(workFile(p, nextKeyName), "next"); err == nil {
		for _, name := range []string{signedDraft, unsignedDraft} {
			d, err := policyedit.Read(p.Public(name))
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return d, err
			}
			// A draft is usable if it follows the newest policy, names the stored key for the
			// next log, and has not expired.
			if err == nil && d.Previous == before.Digest && d.Log.Key.Fingerprint() == key.Fingerprint() && attest.At(time.Now()) < d.Expires {
				return d, nil
			}
		}
	}
	key, err := config.GenerateKey(attest.Ed25519)
	if err != nil {
		return policyedit.Draft{}, err
	}
	file := workFile(p, nextKeyName)
	if err := errors.Join(removeDrafts(p), osfile.IgnoreMissing(os.Remove(file)), config.WriteKey(file, key)); err != nil {
		return policyedit.Draft{}, err
	}
	// The proposal has no keys, so Edit writes the policy unsigned, to the file
	// unsignedDraft.
	proposal := policyedit.Proposal{Current: before, Out: p.Public(signedDraft), Review: func(_, _ policy.Policy) {}}
	result, err := proposal.Edit(ctx, func(next *policy.Policy) error { return beginLog(next, key.Public()) })
	return result.Draft, err
}

// beginLog sets the log key of next to key, and derives its serial and origin from its
// issue time, so that they do not repeat those of a lost policy. Two policies with the same
// serial would halt the parties that know the lost policy.
func beginLog(next *policy.Policy, key crypto.PublicKey) error {
	stamp, err := strconv.ParseUint(next.Issued.Time().UTC().Format(stampLayout), 10, 64)
	if err != nil {
		return err
	}
	next.Serial = max(next.Serial, stamp)
	next.Log.Origin = setup.RestoredOrigin(next.Serial, next.Log.Origin)
	next.Log.Key, err = attest.NewVerifierKey(next.Log.Origin, key)
	return err
}

// loadKeys returns the admin keys that sign the policy of the next log, and reports their
// owners through o.Note.
func (o RestoreOptions) loadKeys(p setup.Place, before policyedit.Draft) ([]attest.SigningKey, error) {
	return before.LoadKeys(slices.Concat(adminKeys(p, before.Admins), o.Keys), &before, o.Note)
}

// adminKeys returns the files in the installation's directory private/admin that have the
// key of one of admins.
func adminKeys(p setup.Place, admins policy.Admins) []string {
	entries, _ := os.ReadDir(p.Private("admin", "")) // it may be missing: the manual advises moving it away
	var files []string
	for _, e := range entries {
		file := p.Private("admin", e.Name())
		if _, err := policyedit.LoadKeyOf(file, admins.Keys); err == nil {
			files = append(files, file)
		}
	}
	return files
}

func policyFile(p setup.Place, serial uint64) string {
	return p.Public(fmt.Sprintf("policy-%d.json", serial))
}

func storeDraft(file string, d policyedit.Draft) error {
	content, err := d.Content()
	if err != nil {
		return err
	}
	return durable.Install(file, content, public)
}

func removeDrafts(p setup.Place) error {
	return errors.Join(osfile.IgnoreMissing(os.Remove(p.Public(unsignedDraft))), osfile.IgnoreMissing(os.Remove(p.Public(signedDraft))))
}

// pin makes the newest policy of chain the pinned policy: the root of trust with which the
// machine's coordinator, signer, rebuilder and reprosign command start.
func pin(p setup.Place, chain *policy.Chain) error {
	policies := envelopes(chain)
	trust, err := evidence.Trust{Policy: chain.Newest().Envelope, History: policies[:len(policies)-1]}.Encode()
	if err == nil {
		err = p.Pin(trust)
	}
	if err != nil {
		return fmt.Errorf("pinning policy %d: %w", chain.Newest().Serial, err)
	}
	return nil
}
