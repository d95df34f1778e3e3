package coverage

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/translog"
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

// past summarizes the log's records about the versions of a package that have left the
// index. It is part of the package's [floor], the minimum version that a new index must
// offer, so that a publisher cannot downgrade clients by first removing a package.
//
// The log knows the version of a file only if the file was decided, that is, if the log has
// a decision to sign it.
type past struct {
	// highest is the highest of these versions that still counts toward the floor.
	highest level
	unknown []attest.Key // files that were removed, and were never decided as this package
}

// loweringExemption is the admins' exemption of a decided file from the index's rules. It
// also permits a downgrade to that file: a higher version that left the index before the
// exemption's end counts toward the floor only with the exempt file's version.
// [packageFloors.readPast] has the exceptions.
type loweringExemption struct {
	version string
	until   attest.Time
}

// pastOf returns the result of [packageFloors.readPast], which it caches by architecture.
func (pf *packageFloors) pastOf(architecture string) past {
	p, known := pf.past[architecture]
	if !known {
		p = pf.readPast(architecture)
		pf.past[architecture] = p
	}
	return p
}

// readPast computes from the log the part of the floor that lies before the last signed
// index: the highest version that clients of architecture were offered, after applying
// the admins' withdrawals, exemptions and rollbacks. It reads the log's records of
// departures as of pf.q.Previous, the decision about the previous index.
func (pf *packageFloors) readPast(architecture string) past {
	// The log records a removed file under two keys. For a specific architecture, id
	// finds its own files, and classKey finds the files for all architectures. For "all",
	// the keys are equal, and find the files of every architecture.
	id, classKey, _ := keysOf(pf.name, architecture)
	decided := pf.decidedFilesFor(architecture)
	exemptions := pf.findLoweringExemptions(decided)
	// last holds the files that were listed when the package was last removed, and that no
	// other version has replaced since. dropsLast tells whether an admin's withdrawal makes
	// even these files stop counting.
	last := slices.Concat(pf.log.Removed(pf.q.Previous, id), pf.log.Removed(pf.q.Previous, classKey))
	dropsLast := pf.dropsWithdrawn(last)

	// Collect the candidates: the files that have left the index, and the files that an
	// unconfirmed file (an exempt file whose entry no decision confirms) may have
	// displaced.
	versions := pf.findVersionsThatLeft(architecture, decided)
	displaced := pf.findPerhapsDisplaced(architecture)
	for _, d := range decided {
		if file := attest.KeyOf(d.SHA256); displaced[file] {
			versions[file] = d.Version
		}
	}

	// Skip the candidates that an admin's withdrawal drops, lower the others as far as the
	// admins have permitted, and keep the highest.
	var result past
	for _, file := range sortedKeys(versions) {
		isLast := slices.Contains(last, file)
		// A file that an admin has withdrawn stops counting. A file in last does so only
		// if dropsLast is true.
		if pf.withdrawnByAdmins[file] && (dropsLast || !isLast) {
			continue
		}
		// Exemptions and rollbacks do not lower a file that was offered last or is still
		// listed, because the index has not gone back from it.
		version := versions[file]
		if !isLast && !displaced[file] {
			version = pf.lowerByExemptions(version, pf.log.LeftAt(pf.q.Previous, file), exemptions)
			version = pf.lowerByPermissions(version, file, architecture)
		}
		if version == "" {
			result.unknown = append(result.unknown, file)
			continue
		}
		if result.highest.version == "" || pf.format.CompareVersions(version, result.highest.version) > 0 {
			// If the version was lowered, it no longer belongs to the withdrawn file.
			result.highest = level{version: version, withdrawn: version == versions[file] && pf.withdrawnByAnybody[file]}
		}
	}
	// Unknown versions block nothing if the publisher may list any file anyway.
	if pf.publisherChoosesFiles() {
		result.unknown = nil
	}
	return result
}

// findVersionsThatLeft returns the versions of the files in decided that have ever left the
// index. It adds, with an empty version, the other files for architecture that the log has
// ever recorded as removed.
func (pf *packageFloors) findVersionsThatLeft(architecture string, decided []translog.Package) map[attest.Key]string {
	id, classKey, _ := keysOf(pf.name, architecture)
	versions := map[attest.Key]string{}
	for _, file := range slices.Concat(pf.log.EverRemoved(pf.q.Previous, id), pf.log.EverRemoved(pf.q.Previous, classKey)) {
		versions[file] = ""
	}
	for _, d := range decided {
		if file := attest.KeyOf(d.SHA256); !pf.log.LeftAt(pf.q.Previous, file).IsZero() {
			versions[file] = d.Version
		}
	}
	return versions
}

// findPerhapsDisplaced returns the decided files in the last signed index that an
// unconfirmed file may have pushed into another list. The log does not record such a move,
// so the caller treats these files as if they had left. It returns nil if the package has
// no unconfirmed file.
func (pf *packageFloors) findPerhapsDisplaced(architecture string) map[attest.Key]bool {
	if !pf.hasUnconfirmed {
		return nil
	}
	displaced := map[attest.Key]bool{}
	for at, files := range pf.signedOffers {
		for _, p := range files {
			if shareClients(at.architecture, architecture) && pf.log.DecidedVersion(p.key()) != "" {
				displaced[p.key()] = true
			}
		}
	}
	return displaced
}

// decidedFilesFor returns the decided files of the package that the clients of an architecture can install.
func (pf *packageFloors) decidedFilesFor(architecture string) []translog.Package {
	return slices.DeleteFunc(pf.decidedPackages(), func(d translog.Package) bool {
		if d.Kind != pf.format.PackageKind {
			return true
		}
		// The log has no architecture for a package from a Git tag, so such a package
		// counts for every architecture.
		isForAll := d.Architecture == "" || d.Architecture == pf.format.AnyArchitecture
		return !isForAll && !shareClients(d.Architecture, architecture)
	})
}

// findLoweringExemptions returns the exemptions of the files in decided that let this index
// go back to their versions. It ignores exemptions that rest on a stolen key, and files
// from suites that do not count for the index.
func (pf *packageFloors) findLoweringExemptions(decided []translog.Package) []loweringExemption {
	var exemptions []loweringExemption
	for _, d := range decided {
		x, known := pf.log.Exemption(d.SHA256)
		if known && !x.RestsOnTheft() && slices.Contains(pf.suites, d.Suite) {
			exemptions = append(exemptions, loweringExemption{version: d.Version, until: x.Until})
		}
	}
	return exemptions
}

// lowerByExemptions lowers version, the version of a file that left the index at leftAt.
// It returns the lowest among version and the versions of the exemptions that end after
// leftAt. An empty version is unknown, and counts as higher than any other version.
func (pf *packageFloors) lowerByExemptions(version string, leftAt attest.Time, exemptions []loweringExemption) string {
	for _, exemption := range exemptions {
		if leftAt >= exemption.until {
			continue
		}
		if version == "" || pf.format.CompareVersions(exemption.version, version) < 0 {
			version = exemption.version
		}
	}
	return version
}

// publisherChoosesFiles reports whether the publisher is or was free to list any file as
// this package. That is so if:
//
//   - the index has the rule "report", or
//   - the package's name has an exemption in the suite, even if this index does not set
//     ExemptNames. An ended exemption counts too, unless it rests on a stolen key.
//
// Such a publisher can put old content under a high version anyway, so refusing every
// version after an unknown version would only block honest updates.
func (pf *packageFloors) publisherChoosesFiles() bool {
	if pf.q.Index.Rule == attest.IndexReport {
		return true
	}
	x, known := pf.log.NameExemption(pf.q.Suite, pf.name)
	isActive := pf.q.At < x.Until
	return known && (isActive || !x.RestsOnTheft())
}

// sortedKeys returns the keys of versions in sorted order, so that refusals are
// deterministic.
func sortedKeys(versions map[attest.Key]string) []attest.Key {
	files := slices.Collect(maps.Keys(versions))
	attest.SortKeys(files)
	return files
}

// An epoch is the number before the colon in a version such as 2:1.0, and outranks the rest
// of the version. The log takes a package's version from its file name, but the name of an
// rpm file has no epoch. While the file is listed, its entry in the index supplies the
// epoch. When the file leaves the index, the decision about that index has to record the
// epoch, or a later downgrade would go unnoticed.
//
// The decision has no field for epochs, so it uses its list of removed files: for each bit
// that is set in the epoch, it lists the file as removed from a pseudo-package that stands
// for that bit.

// epochBits is the width of the epoch in an rpm header.
const epochBits = 32

// keyOfEpochBit returns the key of the pseudo-package that stands for one bit of the named
// package's epoch. It cannot equal the key of a real package, because no architecture in an
// rpm index contains a space.
func keyOfEpochBit(name string, bit int) attest.Key {
	return attest.KeyOfPackage(name, fmt.Sprintf("epoch bit %d", bit))
}

// confirmedEpoch returns the epoch in p's entry if p is an rpm package, whose entry the
// signer compares with the package itself. For other formats it returns 0.
func (p *listedFile) confirmedEpoch() uint64 {
	if p.served == nil {
		return 0
	}
	text, _, _ := packaging.SplitVersion(p.identity.version())
	epoch, _ := strconv.ParseUint(text, 10, epochBits) // A missing epoch is 0.
	return epoch
}

// epochRecords returns the Removed records that encode p's epoch when p leaves the index.
func (p *listedFile) epochRecords() []attest.Removed {
	var records []attest.Removed
	epoch := p.confirmedEpoch()
	for bit := range epochBits {
		if epoch&(1<<bit) != 0 {
			records = append(records, attest.Removed{Package: keyOfEpochBit(p.identity.name(), bit), File: p.key()})
		}
	}
	return records
}

func withEpoch(epoch uint64, version string) string {
	if epoch == 0 || version == "" {
		return version
	}
	return fmt.Sprintf("%d:%s", epoch, version)
}

// decidedVersion returns the version under which p was decided, with its confirmed epoch,
// or "" if p was not decided.
func (e *evaluation) decidedVersion(p *listedFile) string {
	return withEpoch(p.confirmedEpoch(), e.log.DecidedVersion(p.key()))
}

// decidedPackages returns the files of the package that the log has decisions to sign. For
// an rpm index, it adds the epochs to their versions, and omits files that the index has
// never listed, because their epochs are unknown.
func (pf *packageFloors) decidedPackages() []translog.Package {
	decided := pf.log.DecidedPackages(pf.name)
	if !pf.format.SignerReadsPackages { // not an rpm index
		return decided
	}
	epochs := pf.findEpochs()
	var known []translog.Package
	for _, d := range decided {
		file := attest.KeyOf(d.SHA256)
		epoch, hasEpoch := epochs[file]
		// A file that has left the index without epoch records has epoch 0.
		if hasEpoch || !pf.log.LeftAt(pf.q.Previous, file).IsZero() {
			d.Version = withEpoch(epoch, d.Version)
			known = append(known, d)
		}
	}
	return known
}

// findEpochs returns the epochs of the package's files, by file key. It takes them from the
// entries of the last signed index and the new index, and from the epoch records of files
// that have left. A file that left with epoch 0 has no such records.
func (pf *packageFloors) findEpochs() map[attest.Key]uint64 {
	epochs := map[attest.Key]uint64{}
	for bit := range epochBits {
		for _, file := range pf.log.EverRemoved(pf.q.Previous, keyOfEpochBit(pf.name, bit)) {
			epochs[file] |= 1 << bit
		}
	}
	for _, ofIndex := range []offers{pf.signedOffers, pf.newOffers} {
		for _, files := range ofIndex {
			for _, p := range files {
				epochs[p.key()] = p.confirmedEpoch()
			}
		}
	}
	return epochs
}
