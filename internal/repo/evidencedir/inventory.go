package evidencedir

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// Retention is how long evidence stays after its file has left the last index, for clients with older lists.
const Retention = 30 * 24 * time.Hour

const (
	inventoryName = ".inventory.json"
	maxInventory  = 512 << 20 // bytes; each package takes 43
)

// inventory is a file in the evidence directory that caches the findings of earlier runs,
// so that a run only examines what has changed. If it is lost, all evidence is verified
// again. Evidence that the inventory does not know is never deleted. Packages and indexes,
// together called files, are identified by their SHA-256.
type inventory struct {
	// Policy is the digest of the policy with which the evidence was verified, or zero if
	// it must be verified again. Invalid has the files whose evidence has failed.
	Policy  attest.Digest `json:"policy,omitzero"`
	Invalid set           `json:"invalid"`
	// BelowThreshold has the files whose evidence verifies, but has fewer operators than Policy requires.
	BelowThreshold set `json:"belowThreshold"`
	// Indexes has the listing of each index, by name.
	Indexes map[string]*listing `json:"indexes"`
	// Unlisted maps each file that has evidence, but is in no index, to the time at which
	// it became unlisted.
	Unlisted map[attest.Digest]time.Time `json:"unlisted"`
}

// listing records the newest version of an index. Each of its packages is in one of the
// sets Complete, Undecided and Open.
type listing struct {
	Index   attest.Digest `json:"index"`
	LogSize int64         `json:"logSize"` // log size up to which the sets are current; 0 if unknown
	// Complete holds the packages that have valid evidence, and Undecided those without a
	// decision.
	Complete  sortedSet `json:"complete"`
	Undecided sortedSet `json:"undecided"`
	Open      sortedSet `json:"open"` // pending or failed; every run looks these up again
}

// needs reports whether file is the index itself, or one of its packages.
func (l *listing) needs(file attest.Digest) bool {
	return l.Complete.has(file) || l.Undecided.has(file) || l.Open.has(file) || l.Index == file
}

func (v *inventory) needs(file attest.Digest) bool {
	for _, l := range v.Indexes {
		if l.needs(file) {
			return true
		}
	}
	return false
}

// meetsThreshold reports whether an index lists file as complete, and its evidence is not
// recorded as having too few operators.
func (v *inventory) meetsThreshold(file attest.Digest) bool {
	for _, l := range v.Indexes {
		if l.Complete.has(file) {
			return !v.BelowThreshold[file]
		}
	}
	return false
}

// recordOperators records whether the current evidence of files has fewer operators than
// the policy requires.
func (v *inventory) recordOperators(files []attest.Digest, belowThreshold bool) {
	for _, file := range files {
		if belowThreshold {
			v.BelowThreshold[file] = true
		} else {
			delete(v.BelowThreshold, file)
		}
	}
}

// replace records next as the listing of the index name. present holds the files that have
// evidence. Those of them that were in the previous listing, and that no index needs any
// more, become unlisted at now.
func (v *inventory) replace(name string, next *listing, present set, now time.Time) {
	before := v.Indexes[name]
	v.Indexes[name] = next
	maps.DeleteFunc(v.Unlisted, func(file attest.Digest, _ time.Time) bool { return v.needs(file) })
	if before == nil {
		return
	}
	// To save time, skip the packages that are in the same set in both listings.
	for _, file := range slices.Concat(before.Complete.without(next.Complete), before.Undecided.without(next.Undecided), before.Open, sortedSet{before.Index}) {
		if present[file] && !v.needs(file) {
			v.Unlisted[file] = now
		}
	}
}

// prune deletes the evidence of the files that have been unlisted for [Retention].
func (v *inventory) prune(dir *directory, now time.Time) error {
	for file, since := range v.Unlisted {
		if now.Sub(since) < Retention {
			continue
		}
		if err := osfile.IgnoreMissing(os.Remove(dir.pathOf(file))); err != nil {
			return err
		}
		delete(v.Unlisted, file)
		delete(v.Invalid, file)
		delete(v.BelowThreshold, file)
	}
	return nil
}

// parseInventory parses data. If data is missing or damaged, it returns an empty inventory.
func parseInventory(data []byte) *inventory {
	var v inventory
	err := json.Unmarshal(data, &v)
	if err != nil || v.Invalid == nil || v.Indexes == nil || v.Unlisted == nil || slices.Contains(slices.Collect(maps.Values(v.Indexes)), nil) {
		return &inventory{Invalid: set{}, BelowThreshold: set{}, Indexes: map[string]*listing{}, Unlisted: map[attest.Digest]time.Time{}}
	}
	if v.BelowThreshold == nil {
		// An earlier version of the program wrote this inventory, and did not count
		// operators. Verify all evidence again.
		v.BelowThreshold = set{}
		v.Policy = attest.Digest{}
	}
	return &v
}

// load reads u.inventory, adds its invalid files to a new u.problems, and scans the
// directory to set u.dir.present. It does nothing if the inventory is already loaded.
func (u *update) load() error {
	if u.inventory != nil {
		return nil
	}
	data, err := userfile.ReadFile(filepath.Join(u.dir.path(), inventoryName), maxInventory)
	if osfile.IgnoreMissing(err) != nil {
		return err
	}
	u.inventory = parseInventory(data)
	u.problems = map[attest.Digest]error{}
	for file := range u.inventory.Invalid {
		u.problems[file] = errInvalid
	}
	return u.dir.scan()
}

// save writes the inventory, if it was loaded. It first syncs the evidence that the
// inventory describes.
func (u *update) save() error {
	if u.inventory == nil {
		return nil
	}
	if err := u.dir.sync(); err != nil {
		return err
	}
	data, err := json.Marshal(u.inventory, json.Deterministic(true))
	if err != nil {
		return err
	}
	return writeIfChanged(filepath.Join(u.dir.path(), inventoryName), data)
}
