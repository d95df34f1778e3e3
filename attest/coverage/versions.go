package coverage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// slot is a package in one architecture, or for all of them.
type slot struct{ name, architecture string }

func (p *listed) slot() slot { return slot{p.called.name(), p.called.architecture()} }

// offer is a version of a package that clients can install, or could.
type offer struct {
	version   string
	file      attest.Key
	withdrawn bool
	dropped   bool    // it is withdrawn, and holds no lower version back
	listed    *listed // nil if only the log knows the file
}

// offers holds the best offer of each slot; see [versions.better].
type offers map[slot]*offer

// versions compares the versions of an index with those that clients got before. It looks only
// at packages that changed.
type versions struct {
	log       History
	previous  attest.Digest
	format    *indexformat.Format // nil only if there are no packages to compare
	withdrawn map[attest.Key]struct{}

	mayDrop  bool                      // the policy lets an admin's withdrawal drop a version
	dropped  map[attest.Key]bool       // see [dropped]
	suites   []string                  // the first is the suite of the index
	replaced map[string][]replacedFile // by package; nil until it is needed

	now, signed, decided offers
	floors               offers // those that were asked for
}

func newVersions(e *evaluation, now *Listing) *versions {
	v := &versions{
		log: e.log, previous: e.q.Previous, withdrawn: map[attest.Key]struct{}{}, floors: offers{},
		format:  cmp.Or(now.format, e.q.MayStay.format, e.before.format),
		mayDrop: e.q.Index.KeepExempted, dropped: dropped(e), suites: e.suites,
	}
	for file := range e.withdrawn {
		v.withdrawn[attest.KeyOf(file)] = struct{}{}
	}
	changed := map[string]struct{}{}
	if !e.q.Previous.IsZero() || e.before.Len() > 0 { // nothing comes before the first index
		now.namesNotIn(e.q.MayStay, changed)
		e.q.MayStay.namesNotIn(now, changed)
	}
	v.now, v.signed = v.offersOf(now, changed), v.offersOf(e.q.MayStay, changed)
	if v.decided = v.signed; e.before != e.q.MayStay {
		v.decided = v.offersOf(e.before, changed)
	}
	return v
}

// namesNotIn adds the names of the packages that another listing does not have.
func (l *Listing) namesNotIn(other *Listing, names map[string]struct{}) {
	for p, q := range l.pairs(other) {
		if !p.isAs(q) {
			names[p.called.name()] = struct{}{}
		}
	}
}

func (v *versions) offersOf(l *Listing, names map[string]struct{}) offers {
	all := offers{}
	for _, p := range l.packages {
		if _, wanted := names[p.called.name()]; wanted {
			all[p.slot()] = v.better(all[p.slot()], v.offer(p.called.version(), attest.KeyOf(p.sha256), p))
		}
	}
	return all
}

func (v *versions) offer(version string, file attest.Key, p *listed) *offer {
	_, withdrawn := v.withdrawn[file]
	return &offer{version: version, file: file, withdrawn: withdrawn, dropped: v.dropped[file], listed: p}
}

// better returns the offer with the higher version. A withdrawn file counts only if there is no
// other: it must leave, and what was listed beside it may stay. A dropped file comes last of all.
// Both offers can be nil.
func (v *versions) better(a, b *offer) *offer {
	switch {
	case a == nil || b == nil:
		return cmp.Or(a, b)
	case a.dropped && !b.dropped:
		return b
	case b.dropped && !a.dropped:
		return a
	case a.withdrawn && !b.withdrawn, a.withdrawn == b.withdrawn && v.format.CompareVersions(b.version, a.version) > 0:
		return b
	default:
		return a
	}
}

// seen returns what the clients of an architecture get: they also read the packages for all.
func (v *versions) seen(o offers, s slot) *offer { return v.better(o[s], o[slot{s.name, every}]) }

// floor returns the newest version in the last index that had the package, nil if none is known.
// The last signed index comes first: no client saw one that was only decided.
func (v *versions) floor(s slot) *offer {
	floor, known := v.floors[s]
	if !known {
		if floor = cmp.Or(v.seen(v.signed, s), v.seen(v.decided, s)); floor == nil {
			floor = v.floorOfAbsent(s)
		}
		v.floors[s] = floor
	}
	return floor
}

// floorOfAbsent returns the floor of a package that the last index does not list. Under an exemption by
// name, a publisher alone can replace a decided file with a file whose listed version the log does
// not know, and then remove that file. So the replaced files count too, even after the exemption.
func (v *versions) floorOfAbsent(s slot) *offer {
	removed := v.lastRemoved(s)
	if !v.wasExemptByName(s.name) {
		return removed
	}
	isHigher := func(version string) bool {
		return removed == nil || v.format.CompareVersions(version, removed.version) > 0
	}
	return cmp.Or(v.highestReplaced(s, isHigher), removed)
}

// lastRemoved returns the newest version of a package that left an earlier index without a
// successor. The log knows it if the file was decided.
func (v *versions) lastRemoved(s slot) (newest *offer) {
	id, beside, _ := keysOf(s.name, s.architecture)
	for _, file := range slices.Concat(v.log.Removed(v.previous, id), v.log.Removed(v.previous, beside)) {
		if version := v.log.DecidedVersion(file); version != "" {
			newest = v.better(newest, v.offer(version, file, nil))
		}
	}
	return newest
}

// isUpgrade reports whether a package has a higher version than clients got last.
func (v *versions) isUpgrade(p *listed) bool {
	floor := v.floor(p.slot())
	return floor != nil && v.format.CompareVersions(p.called.version(), floor.version) > 0
}

// downgrades returns the packages that some clients would get as the newest version although
// they got a newer one before, each with the reason.
func (v *versions) downgrades() map[*listed]string {
	slots := maps.Clone(v.now)
	maps.Copy(slots, v.signed) // a package for all can take the place of one for a single architecture
	found := map[*listed]string{}
	for s := range slots {
		newest := v.seen(v.now, s)
		if newest == nil {
			continue
		}
		floor := v.floorFor(newest.version, s)
		// Of several reasons the same one is given each time.
		if why := v.downgrade(newest, floor); why > found[newest.listed] {
			found[newest.listed] = why
		}
	}
	return found
}

func (v *versions) downgrade(newest, floor *offer) string {
	switch {
	case floor == nil, floor.listed == nil && floor.file == newest.file: // it is new, or it is back
		return ""
	case v.format.CompareVersions(newest.version, floor.version) < 0:
		return v.tooLow(newest, floor)
	}
	// An epoch that only the index gives can make any old file the newest one. Some packages do
	// have another epoch than their source: they may keep it.
	decided := v.log.DecidedVersion(newest.file)
	if decided == "" || compareEpochs(newest.version, decided) <= 0 {
		return ""
	}
	if compareEpochs(newest.version, floor.version) > 0 || compareEpochs(v.log.DecidedVersion(floor.file), decided) > 0 {
		return fmt.Sprintf("the index gives it version %s, but it was decided as %s, with a lower epoch; build it again with the epoch in its source", newest.version, decided)
	}
	return ""
}

func compareEpochs(a, b string) int {
	epochA, _, _ := packaging.SplitVersion(a)
	epochB, _, _ := packaging.SplitVersion(b)
	return packaging.CompareVersions(epochA, epochB)
}
