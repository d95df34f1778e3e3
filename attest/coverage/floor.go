package coverage

import (
	"slices"

	"github.com/reprosign/reprosign/attest"
)

// floor is the minimum version for the newest file of a package in one [place], which is
// one package list and one architecture. It prevents a publisher from downgrading clients
// (docs/spec/coverage.md). The admins can lower it by withdrawing the newer file, by
// exempting an older file from the rules, or by permitting a rollback. Where
// [packageFloors.publisherChoosesFiles] is true, a publisher can lower it too, by removing
// a file that was never decided.
//
// Usually the floor is the version that the last signed index offered. Each index was
// compared with its predecessor, so that version stands for the whole history. Where it
// does not (see [packageFloors.needsPast]), the floor also includes the versions that have
// left the index, which the log supplies.
type floor struct {
	offered level        // the version that the last signed index offered
	left    level        // highest version that has left the index and still counts; zero if the log was not consulted
	unknown []attest.Key // files that have left the index in a version that the log does not know
	inDoubt bool         // a stolen key may have lowered the floor
	last    *listedFile  // the newest file that the last signed index offered, even if an admin has withdrawn it
}

// level is a version that clients were offered, and that a new file must reach. The zero
// level means that there is no such version.
type level struct {
	version string
	file    *listedFile // the file in the last signed index; nil if the version comes from the log
	// withdrawn is true if the file was withdrawn. It only affects the wording of a
	// refusal.
	withdrawn bool
}

// levels returns the non-zero levels of f. A file must reach all of them.
func (f floor) levels() []level {
	return slices.DeleteFunc([]level{f.offered, f.left}, func(l level) bool { return l.version == "" })
}

// isUnknownFor reports whether a file other than p has left the index with an unknown
// version, which may be higher than p's.
func (f floor) isUnknownFor(p *listedFile) bool {
	return slices.ContainsFunc(f.unknown, func(file attest.Key) bool { return file != p.key() })
}

// floors holds the inputs that the floors of all packages in an index share.
type floors struct {
	*evaluation

	withdrawnByAnybody map[attest.Key]bool // affects only the wording of refusals
	withdrawnByAdmins  map[attest.Key]bool // only these withdrawals can lower a floor
	inDoubt            map[string]bool     // names of packages whose floor a stolen admin key may have lowered
	dropsLastOffer     bool                // an admin's withdrawal lowers the floor even if no other file was offered
}

func (e *evaluation) newFloors() *floors {
	f := &floors{evaluation: e, withdrawnByAnybody: map[attest.Key]bool{}, withdrawnByAdmins: e.log.WithdrawnByAdmins(), inDoubt: map[string]bool{}}
	f.dropsLastOffer = e.q.Index.KeepExempted
	for file := range e.withdrawn {
		f.withdrawnByAnybody[attest.KeyOf(file)] = true
	}
	// A package is in doubt if a stolen admin key has exempted or withdrawn one of its
	// decided files, or has permitted a rollback of it.
	for _, file := range e.log.NamedByStolenAdmins() {
		if p, known := e.log.DecidedPackage(file); known {
			f.inDoubt[p.Name] = true
		}
	}
	for name, permissions := range e.permissions {
		if slices.ContainsFunc(permissions, func(perm permission) bool { return perm.Stolen }) {
			f.inDoubt[name] = true
		}
	}
	return f
}

// dropsWithdrawn reports whether the files in last that an admin has withdrawn are dropped,
// which means that they stop counting toward the floor. last holds the files that clients
// were offered last.
//
// They are dropped if last also has a file that no admin has withdrawn, or if
// dropsLastOffer is set. The policy's KeepExempted sets it. So without dropsLastOffer, a
// single admin cannot lower the floor by withdrawing the only version that was offered.
func (f *floors) dropsWithdrawn(last []attest.Key) bool {
	isNotWithdrawn := func(file attest.Key) bool { return !f.withdrawnByAdmins[file] }
	return f.dropsLastOffer || slices.ContainsFunc(last, isNotWithdrawn)
}

// packageFloors computes the floors of one package.
type packageFloors struct {
	*floors

	name string
	// signedOffers and newOffers are the package's files in the last signed index and in
	// the new index.
	signedOffers, newOffers offers
	// last holds the newest file of each place in signedOffers, even if it is withdrawn.
	last map[place]*listedFile
	// offered is like last, but disregards the files that a withdrawal has dropped; see
	// [floors.dropsWithdrawn].
	offered map[place]*listedFile
	// anywhere holds the newest file in offered for each architecture. vacated is like
	// anywhere, but only for the places in which the new index no longer lists the
	// package.
	anywhere, vacated newestByArchitecture

	hasDropped     bool // an admin's withdrawal has dropped a file of signedOffers
	hasUnconfirmed bool // a file in offered is unconfirmed, see [floors.isUnconfirmed]

	past map[string]past // cache of [packageFloors.pastOf], by architecture
}

// forPackage prepares the floors of the named package. signedOffers and newOffers are its
// files in the last signed index and in the new index.
func (f *floors) forPackage(name string, signedOffers, newOffers offers) *packageFloors {
	pf := &packageFloors{floors: f, name: name, signedOffers: signedOffers, newOffers: newOffers, last: map[place]*listedFile{}, offered: map[place]*listedFile{}, past: map[string]past{}}
	for _, at := range signedOffers.places() {
		pf.last[at] = f.newestOf(signedOffers[at])
		// An admin's withdrawal can drop a version, so that the next lower file sets the
		// floor.
		files := f.withoutDropped(signedOffers[at])
		pf.hasDropped = pf.hasDropped || len(files) < len(signedOffers[at])
		newest := f.newestOf(files)
		if newest == nil {
			continue
		}
		pf.hasUnconfirmed = pf.hasUnconfirmed || f.isUnconfirmed(newest)
		pf.offered[at] = newest
		pf.anywhere.add(f.evaluation, newest)
		if newOffers[at] == nil {
			pf.vacated.add(f.evaluation, newest)
		}
	}
	return pf
}

// withoutDropped returns those of files, all from one place, that still count toward the
// floor. See [floors.dropsWithdrawn].
func (f *floors) withoutDropped(files []*listedFile) []*listedFile {
	var keys []attest.Key
	for _, p := range files {
		keys = append(keys, p.key())
	}
	if !f.dropsWithdrawn(keys) {
		return files
	}
	return slices.DeleteFunc(slices.Clone(files), func(p *listedFile) bool { return f.withdrawnByAdmins[p.key()] })
}

// isUnconfirmed reports whether p has or had an exemption of its bytes, and no decision
// confirms its entry. That exemption names no package, so such a file may really be any
// package in any version.
func (f *floors) isUnconfirmed(p *listedFile) bool {
	return f.exemptionOfFile(p).exists() && !f.isDecidedAsListed(p)
}

// floorAt returns the floor that applies to p in the place at.
func (pf *packageFloors) floorAt(at place, p *listedFile) floor {
	// Start with the version that the last signed index offered in this place. Clients of
	// this place may also have installed from a place that the package has now vacated, so
	// those versions count too. If the package is new in this place, the places that it has
	// not vacated count as well. In both cases, newestFor skips places for other machines.
	offered, wasOffered := pf.offered[at]
	others := pf.vacated
	if !wasOffered {
		others = pf.anywhere
	}
	offered = pf.newer(offered, others.newestFor(pf.evaluation, at.architecture))

	result := floor{inDoubt: pf.inDoubt[pf.name], last: pf.newer(offered, pf.last[at])}
	if offered != nil {
		result.offered = level{version: offered.identity.version(), file: offered, withdrawn: pf.withdrawnByAnybody[offered.key()]}
	}
	// Where the last signed index does not stand for the whole history, add the versions
	// that have left the index.
	if pf.needsPast(at, offered, p) {
		past := pf.pastOf(at.architecture)
		result.left = past.highest
		result.unknown = past.unknown
	}
	return result
}

// needsPast reports whether p must also be compared with the versions that have left the
// index. That is necessary if offered, the file that sets the floor in the last signed
// index, may be lower than a version that clients got earlier. offered may be nil.
func (pf *packageFloors) needsPast(at place, offered, p *listedFile) bool {
	// A stolen key may have let the last signed index go below an earlier version.
	if pf.inDoubt[pf.name] {
		return true
	}
	// After a withdrawal, the files that remain may be older than a version that has left.
	if pf.hasDropped && pf.mayBeNewlyChosen(at, p) {
		return true
	}
	// The last signed index had nothing for some of these clients, so a higher version may
	// have been removed earlier.
	if pf.anywhere.byArchitecture[at.architecture] == nil && pf.anywhere.byArchitecture[archAll] == nil {
		return true
	}
	// An unconfirmed file may stay in its own place, but its version cannot serve as the
	// floor for any other file.
	return pf.hasUnconfirmed && !isUnchanged(p, offered)
}

// isUnchanged reports whether p and earlier are the same file with the same entry. earlier
// may be nil.
func isUnchanged(p, earlier *listedFile) bool {
	return p.hasSameEntry(earlier) && earlier.sha256 == p.sha256
}

// mayBeNewlyChosen reports whether some machine may install p although it did not choose
// p from the last signed index. That is so in two cases:
//
//   - p was not the newest file in this place.
//   - A place for the same machines had a higher version than p, and now has none.
func (pf *packageFloors) mayBeNewlyChosen(at place, p *listedFile) bool {
	if !isUnchanged(p, pf.last[at]) || !isUnchanged(p, pf.offered[at]) {
		return true
	}
	isHigher := func(other *listedFile) bool { return pf.newer(p, other) != p }
	for other, last := range pf.last {
		if !shareClients(other.architecture, at.architecture) {
			continue
		}
		if isHigher(last) && !slices.ContainsFunc(pf.newOffers[other], isHigher) {
			return true
		}
	}
	return false
}

// newestByArchitecture tracks the newest of the added files, for each architecture and
// overall. The zero value is empty and ready to use.
type newestByArchitecture struct {
	byArchitecture map[string]*listedFile
	overall        *listedFile
}

func (n *newestByArchitecture) add(e *evaluation, p *listedFile) {
	if n.byArchitecture == nil {
		n.byArchitecture = map[string]*listedFile{}
	}
	architecture := p.identity.architecture()
	n.byArchitecture[architecture] = e.newer(n.byArchitecture[architecture], p)
	n.overall = e.newer(n.overall, p)
}

// newestFor returns the newest file that competes with a package for architecture on some
// machine, or nil. See [shareClients].
func (n *newestByArchitecture) newestFor(e *evaluation, architecture string) *listedFile {
	if architecture == archAll {
		return n.overall
	}
	return e.newer(n.byArchitecture[architecture], n.byArchitecture[archAll])
}
