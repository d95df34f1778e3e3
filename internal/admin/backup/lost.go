package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/admin/logkey"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/lostnames"
	"github.com/reprosign/reprosign/internal/keys/revoked"
)

// witnessTimeout is how long a restore waits for one witness.
const witnessTimeout = 10 * time.Second

// Lost describes the data that a restored installation is known to lack. More may be lost
// for which no witness or evidence was available.
//
// A restore ends the old log, and the installation continues in a next log with a new key.
// That log begins with the lost withdrawals and the lost names. A lost name binds the name
// of a signed file or tag to its content, so that no other content is signed under that
// name.
type Lost struct {
	// Size is the tree size of the largest checkpoint of the ended log that was found, or
	// zero. SeenBy names the witness or the evidence file that had it.
	Size   int64  `json:"size,omitzero"`
	SeenBy string `json:"seen_by,omitzero"`
	// Evidence lists the evidence files whose decisions are not in the restored log. The
	// evidence of an index is left out if another file shows a later decision about the
	// same index.
	Evidence []string `json:"evidence,omitempty"`
	// Withdrawn lists the files in Evidence that a withdrawal covers. Nobody should submit them again.
	Withdrawn []string `json:"withdrawn,omitempty"`
	// Withdrawals describe the withdrawals with which the next log begins.
	Withdrawals []string `json:"-"`
	// Unsigned are the ids of releases that were decided in the ended log, and now get no signature.
	Unsigned []string `json:"unsigned,omitempty"`
	// Titles maps each element of Evidence and Unsigned to its subject, such as "hello 1.7
	// amd64".
	Titles map[string]string `json:"-"`
	// CarriedOver counts the names and withdrawals with which the next log begins.
	CarriedOver int `json:"-"`

	replaced []string // evidence files of lost indexes that a later index has replaced
}

// recordCheckpoint records the size of c and where it was seen, if c is the largest
// checkpoint so far.
func (l *Lost) recordCheckpoint(c translog.Checkpoint, by string) {
	if c.Size > l.Size {
		l.Size = c.Size
		l.SeenBy = by
	}
}

// recordEvidenceCheckpoint records the checkpoint in decision if the log key of one of
// policies has signed it. It thus ignores the checkpoints of logs that had ended before
// these policies.
func (l *Lost) recordEvidenceCheckpoint(decision *evidence.Sigstore, policies []*policy.Version, file string) {
	for _, p := range policies {
		if c, err := checkpointOf(decision, p); err == nil {
			l.recordCheckpoint(c, file)
			return
		}
	}
}

func checkExist(paths []string) error {
	for _, path := range paths {
		if _, err := os.Stat(path); err != nil {
			return failure.Advise(failure.Usagef("--evidence: %w", err), "for a repository in a bucket or on a branch, pass --remote in place of --evidence")
		}
	}
	return nil
}

// findLost compares the database with the witnesses' checkpoints and with the evidence
// files in o. policies are the database's newest policy and all known later policies. They
// can span several logs, for example if the same backup was restored before.
func (o RestoreOptions) findLost(ctx context.Context, in setup.Existing, db database, policies []*policy.Version) (lost Lost, err error) {
	newest := policies[len(policies)-1]
	// Ask the witnesses how large the log was.
	for _, w := range newest.Witnesses.Keys {
		name := w.Key.Name()
		if c, err := fetchWitnessCheckpoint(ctx, newest, cmp.Or(in.Witnesses[name], w.URL)); err != nil {
			o.Warn("witness %s does not say how large the log was: %v", name, err)
		} else {
			lost.recordCheckpoint(c, "witness "+name)
		}
	}

	// Read the evidence files. decisions[i] is the digest of the decision in files[i].
	lost.Titles = map[string]string{}
	var files []string
	var decisions []attest.Digest
	indexes := map[string]attest.IndexDecision{} // by file
	for _, file := range o.evidenceFiles() {
		decision, title, err := readDecision(file)
		if err != nil {
			o.Warn("%s: %v", file, err)
			continue
		}
		files = append(files, file)
		lost.Titles[file] = words.Plain(title)
		decisions = append(decisions, translog.BodyDigest(decision.Envelope))
		lost.recordEvidenceCheckpoint(decision, policies, file)
		if index, err := attest.ParseIndexDecision(decision.Envelope.Payload); err == nil {
			indexes[file] = index
		}
	}

	// A decision is lost if the restored log lacks it.
	logged, err := db.loggedBodies(ctx, decisions)
	if err != nil {
		return lost, err
	}
	for i, file := range files {
		switch {
		case logged[decisions[i].String()]:
		case isReplacedIndex(file, indexes):
			lost.replaced = append(lost.replaced, file)
		default:
			lost.Evidence = append(lost.Evidence, file)
		}
	}

	// The releases that were decided but not yet signed are lost too.
	unsigned, err := db.unsignedReleases(ctx)
	for _, row := range unsigned {
		id, title, _ := strings.Cut(row, " ")
		lost.Unsigned = append(lost.Unsigned, id)
		lost.Titles[id] = words.Plain(title)
	}
	return lost, err
}

// isReplacedIndex reports whether a file is the evidence of an index that was signed again later.
func isReplacedIndex(file string, indexes map[string]attest.IndexDecision) bool {
	decision, isIndex := indexes[file]
	if !isIndex {
		return false
	}
	for _, other := range indexes {
		if other.Suite == decision.Suite && other.Index == decision.Index && other.Decided > decision.Decided {
			return true
		}
	}
	return false
}

// carryOver stores the lost names, withdrawals and revocations that this machine can find,
// so that the coordinator begins the next log with them. r.Lost must have the result of
// findLost. carryOver sets r.Revocations, and Withdrawn, Withdrawals and CarriedOver in
// r.Lost.
func (o RestoreOptions) carryOver(ctx context.Context, r *Restored, db database, chain *policy.Chain) (err error) {
	if r.Revocations, err = o.carryRevocations(r.Existing, fingerprintsIn(chain)); err != nil {
		return err
	}
	found := o.collectFromEvidence(slices.Concat(r.Lost.Evidence, r.Lost.replaced), chain) // A replaced index has signed names too.
	if err := keepForSigner(r.Existing, found); err != nil {
		return err
	}
	// Take the names beyond the restored log's size from the local signer's copy of the
	// log. That signer would report them too, but another signer may start first.
	inLedger, err := lostnames.InEndedLog(filepath.Join(r.Data.Signer, ledgerName), func(index int64, _ *translog.Fact) bool { return index >= r.Entries })
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		o.Warn("the names and withdrawals in the signer's copy of the log are not carried over: %v", err)
	}
	all := lostnames.Merge(found, inLedger)
	decisions := readLostDecisions(r.Lost, chain)
	r.Lost.Withdrawn = withdrawnEvidence(decisions, all.Withdrawals)
	lost, err := db.filterMissing(ctx, all)
	if err != nil {
		return err
	}
	r.Lost.Withdrawals = describeWithdrawals(lost.Withdrawals, decisions)
	r.Lost.CarriedOver = lost.Len()
	if lost.Len() > 0 {
		o.Note("the next log begins with %s and %s that the database lacks", words.Count(len(lost.Names), "name"), words.Count(len(lost.Withdrawals), "withdrawal"))
	}
	return lostnames.AddLost(r.Public(""), lost)
}

// keepForSigner stores found in the state directory of this machine's signer, if there is
// one. The signer then enforces these items whatever a coordinator logs, and reports those
// that the log lacks.
func keepForSigner(in setup.Existing, found attest.Lost) error {
	if !osfile.Exists(in.Data.Signer) { // it runs elsewhere
		return nil
	}
	if err := lostnames.Add(in.Data.Signer, found.Names); err != nil {
		return err
	}
	return lostnames.AddLost(in.Data.Signer, attest.Lost{Withdrawals: found.Withdrawals})
}

// collectFromEvidence returns the names in the given evidence files, and the withdrawals in
// the notices files below o.Evidence. A notices file lists the withdrawals of a published
// repository. Faulty files cause a warning.
func (o RestoreOptions) collectFromEvidence(files []string, chain *policy.Chain) (found attest.Lost) {
	policies := chain.Since(0)
	for _, file := range files {
		names, err := lostnames.InEvidence(file, policies)
		if err != nil {
			o.Warn("the names in %s can get a second content: %v", file, err)
		}
		found.Names = append(found.Names, names...)
	}
	for _, file := range o.filesInEvidence(isEvidence) {
		if !lostnames.IsNotices(file) {
			continue
		}
		withdrawals, err := lostnames.InNotices(file, policies)
		if err != nil {
			o.Warn("repeat the withdrawals in %s that are not carried over: %v", file, err)
		}
		found.Withdrawals = append(found.Withdrawals, withdrawals...)
	}
	return found
}

// filterMissing returns found without the withdrawals and file names that the database
// already has. It keeps all names of tags. The filter is needed because found contains more
// than was lost: an index also lists the packages from before the backup, and notices also
// list older withdrawals.
func (d database) filterMissing(ctx context.Context, found attest.Lost) (attest.Lost, error) {
	rows, err := d.query(ctx, `SELECT encode(digest, 'hex') FROM reprosign.withdrawals
		UNION ALL SELECT suite || '/' || name FROM reprosign.names WHERE bound`)
	if err != nil {
		return attest.Lost{}, err
	}
	stored := map[string]bool{}
	for _, row := range rows {
		stored[row] = true
	}
	found.Names = slices.DeleteFunc(found.Names, func(n attest.LostName) bool { return !n.Tag && stored[n.Suite+"/"+n.Name] })
	found.Withdrawals = slices.DeleteFunc(found.Withdrawals, func(w attest.LostWithdrawal) bool { return stored[w.Statement.String()] })
	return found, nil
}

func fetchWitnessCheckpoint(ctx context.Context, p *policy.Version, address string) (translog.Checkpoint, error) {
	if !strings.Contains(address, "://") {
		return translog.Checkpoint{}, errors.New("its address is not known")
	}
	ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()
	return logkey.SeenBy(ctx, p, address)
}

// evidenceFiles returns the files in o.Evidence that should contain a decision. It leaves
// out notices and key files.
func (o RestoreOptions) evidenceFiles() []string {
	hasNone := func(file string) bool {
		return lostnames.IsNotices(file) || revoked.IsKeyFile(file) && !isEvidence(file)
	}
	return slices.DeleteFunc(o.filesInEvidence(isEvidence), hasNone)
}

// filesInEvidence returns the files that o.Evidence names directly, and the files below its
// directories for which isWanted returns true.
func (o RestoreOptions) filesInEvidence(isWanted func(file string) bool) (files []string) {
	for _, top := range o.Evidence {
		if info, err := os.Stat(top); err != nil || !info.IsDir() {
			files = append(files, top)
			continue
		}
		_ = fs.WalkDir(os.DirFS(top), ".", func(path string, e fs.DirEntry, err error) error {
			if err != nil {
				o.Warn("%s: %v", top, err)
			} else if e.Type().IsRegular() && isWanted(filepath.Join(top, path)) {
				files = append(files, filepath.Join(top, path))
			}
			return nil
		})
	}
	return files
}

// isEvidence reports whether file is named like an evidence file or a notices file.
func isEvidence(file string) bool {
	return strings.HasSuffix(file, ".evidence.json") || lostnames.IsServedEvidence(file) || lostnames.IsNotices(file)
}

// readDecision returns the decision in the evidence of a release, an index or an approval,
// and a title for its subject. Nothing is verified.
func readDecision(file string) (decision *evidence.Sigstore, title string, err error) {
	data, err := userfile.ReadSaved(file, evidence.MaxBundle)
	if err != nil {
		return nil, "", err
	}
	data = bytes.TrimSpace(data)
	if index, err := evidence.ParseIndex(data); err == nil {
		request, err := attest.ParseIndexRequest(index.Request.Payload)
		return index.Decision, "index " + request.Index + " of " + request.Suite, err
	}
	if approved, err := evidence.ParseApproved(data); err == nil {
		return approved.Decision, "the approved file or tag of decision " + approved.Decision.Envelope.Digest().Short(), nil
	}
	bundle, err := evidence.Parse(data)
	if err != nil {
		return nil, "", fmt.Errorf("not evidence: %w", err)
	}
	request, err := attest.ParseRequest(bundle.Request.Payload)
	if err != nil {
		return nil, "", fmt.Errorf("not evidence: %w", err)
	}
	return bundle.Decision, request.Source + " " + request.Version + " " + request.Architecture, nil
}

// checkpointOf returns the checkpoint in the inclusion proof of decision, if p's log key
// has signed it.
func checkpointOf(decision *evidence.Sigstore, p *policy.Version) (translog.Checkpoint, error) {
	text, err := decision.TLogProof()
	if err != nil {
		return translog.Checkpoint{}, err
	}
	proof, err := translog.ParseTLogProof(text)
	if err != nil {
		return translog.Checkpoint{}, err
	}
	return translog.OpenCheckpoint(proof.Checkpoint, p.Log.Key)
}
