package coverage

import (
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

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
