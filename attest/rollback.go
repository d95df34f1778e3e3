package attest

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest/canonical"
)

// RollbackType is the predicate type of a [Rollback].
const RollbackType = specBase + "rollback/v1"

// MaxRollback is the longest time for which a [Rollback] can be used.
const MaxRollback = 7 * 24 * time.Hour

// MaxRollbackEntries is the largest number of entries in one [Rollback].
const MaxRollbackEntries = 512

// maxHigherFiles is the maximum length of [Rollback].Replaces and of [Rollback].Beside.
const maxHigherFiles = 4 * MaxRollbackEntries

// Rollback is the admins' permission for one repository index to return to older package
// files, although it has listed higher versions. It must be signed by as many admins as the
// newest policy requires.
//
// Unlike an [ApprovalListing], it does not excuse the older files from being rebuilt. It
// names the higher versions that the admins saw, so a publisher cannot reuse it to undo a
// later release.
type Rollback struct {
	Period // when the index may go back; the entries may stay listed afterwards

	Log     string // origin of the log, so that no other installation accepts it
	Suite   string
	Index   string
	Entries []RollbackEntry // sorted by SHA256, 1 to [MaxRollbackEntries]
	// Replaces lists the SHA-256 of the higher versions that Entries replace. Beside lists
	// the SHA-256 of higher versions that must stay listed, because machines of another
	// architecture or component install them. Both are sorted.
	Replaces []Digest
	Beside   []Digest
	Reason   string // public explanation for human readers
}

// RollbackEntry is a package file as the index must list it.
type RollbackEntry struct {
	SHA256       Digest `json:"sha256"`
	Name         string `json:"name"`
	Version      string `json:"version"`
	Architecture string `json:"architecture"`
	// Relations is the SHA-256 of the entry's dependencies, conflicts and similar fields,
	// in the text form of docs/spec/relations.md.
	Relations Digest `json:"relations"`
}

// Check returns nil if the permission is well-formed, else an error that wraps [ErrMalformed].
func (r Rollback) Check() error {
	if err := r.check(); err != nil {
		return fmt.Errorf("rollback: %w", err)
	}
	return nil
}

func (r Rollback) check() error {
	if !isOrigin(r.Log) {
		return malformed("log %q is not a host name", clip(r.Log))
	}
	if err := CheckName(r.Suite); err != nil {
		return fmt.Errorf("suite: %w", err)
	}
	if err := CheckName(r.Index); err != nil {
		return fmt.Errorf("index: %w", err)
	}
	if err := r.checkFiles(); err != nil {
		return err
	}
	if r.At.IsZero() || r.Reason == "" {
		return malformed("time or reason missing")
	}
	if !endsWithin(r.At, r.Until, MaxRollback) {
		return malformed("from %v until %v: a permission to go back must end, at most 7 days later", r.At, r.Until)
	}
	return checkReason(r.Reason)
}

// checkFiles checks Entries, Replaces and Beside: each must be sorted and within its size
// limit, and no file may occur twice among them.
func (r Rollback) checkFiles() error {
	if len(r.Entries) == 0 || len(r.Entries) > MaxRollbackEntries {
		return malformed("%d entries, 1 to %d allowed", len(r.Entries), MaxRollbackEntries)
	}
	var returning []Digest
	for _, e := range r.Entries {
		if err := e.check(); err != nil {
			return err
		}
		returning = append(returning, e.SHA256)
	}
	for _, files := range [][]Digest{returning, r.Replaces, r.Beside} {
		if len(files) > maxHigherFiles {
			return malformed("%d files in one list, at most %d allowed", len(files), maxHigherFiles)
		}
		if !slices.IsSortedFunc(files, compareDigests) {
			return malformed("files are out of order")
		}
	}
	return checkDistinct(slices.Concat(returning, r.Replaces, r.Beside))
}

func (e RollbackEntry) check() error {
	if err := CheckPackageName(e.Name); err != nil {
		return err
	}
	if err := checkText("version", e.Version); err != nil {
		return err
	}
	return checkText("architecture", e.Architecture)
}

// Encode returns the permission in canonical JSON: the payload of its envelope. It fails if [Rollback.Check] does.
func (r Rollback) Encode() ([]byte, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	return writeStatement(r.walk)
}

// walk reads or writes r as an in-toto statement in canonical JSON. The entries are its
// subjects.
func (r *Rollback) walk(w *canonical.Walk) {
	walkTime(w, beginStatement+`{"at":`, &r.At)
	walkDigests(w, `,"beside":`, &r.Beside)
	canonical.Word(w, `,"index":`, &r.Index)
	canonical.Word(w, `,"log":`, &r.Log)
	canonical.Word(w, `,"reason":`, &r.Reason)
	walkDigests(w, `,"replaces":`, &r.Replaces)
	canonical.Word(w, `,"suite":`, &r.Suite)
	walkTime(w, `,"until":`, &r.Until)
	canonical.List(w, `},"predicateType":"`+RollbackType+`","subject":`, &r.Entries, func(e *RollbackEntry) {
		canonical.Word(w, `{"annotations":{"architecture":`, &e.Architecture)
		w.Hex(`,"relations":`, e.Relations[:])
		canonical.Word(w, `,"version":`, &e.Version)
		w.Hex(`},"digest":{"sha256":`, e.SHA256[:])
		canonical.Word(w, `},"name":`, &e.Name)
		w.Text(`}`)
	})
	w.Text(`}`)
}

// Seal signs the permission as the first admin. Others add their signatures with [Envelope.AddSignature].
func (r Rollback) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("rollback", key.Name(), key, r.Encode)
}

// ParseRollback reads a payload and verifies no signature; [OpenRollback] does both.
func ParseRollback(payload []byte) (Rollback, error) {
	return parseStatement[Rollback]("rollback", payload)
}

// OpenRollback parses the rollback in e and verifies the admins' signatures as
// [OpenApproval] does.
func OpenRollback(e *Envelope, admins []VerifierKey, threshold int) (Rollback, error) {
	return openByAdmins("rollback", e, ParseRollback, admins, threshold)
}
