package coverage

import (
	"path"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// permission is one entry of a rollback, the statement with which the admins let an index
// go back to older package files. The entry names one such file, which may then be below
// the package's [floor], the minimum version that otherwise prevents downgrades.
type permission struct {
	*translog.Rollback

	entry attest.RollbackEntry // with name and architecture normalized as in a Listing
}

// readPermissions returns the entries of the index's rollbacks, by package name.
func (e *evaluation) readPermissions() map[string][]permission {
	if e.format == nil {
		return nil
	}
	byName := map[string][]permission{}
	for _, rollback := range e.log.Rollbacks(e.q.Suite, e.q.Index.Name) {
		for _, entry := range rollback.Entries {
			entry.Name, _ = e.format.Identify(entry.Name, entry.Version, entry.Architecture)
			if entry.Architecture == e.format.AnyArchitecture {
				entry.Architecture = archAll
			}
			byName[entry.Name] = append(byName[entry.Name], permission{&rollback, entry})
		}
	}
	return byName
}

// matches reports whether p is listed exactly as the rollback's entry describes it.
func (perm permission) matches(p *listedFile) bool {
	return perm.entry == attest.RollbackEntry{
		SHA256:       p.sha256,
		Name:         p.identity.name(),
		Version:      p.identity.version(),
		Architecture: p.identity.architecture(),
		Relations:    p.relations,
	}
}

// isActiveAt reports whether the rollback has not ended at the given time, and does not
// rest on stolen keys.
func (perm permission) isActiveAt(at attest.Time) bool { return !perm.Stolen && at < perm.Until }

// replaces reports whether the rollback names file among the higher versions that it
// replaces.
func (perm permission) replaces(file attest.Key) bool {
	return slices.ContainsFunc(perm.Replaces, func(d attest.Digest) bool { return attest.KeyOf(d) == file })
}

// passes reports whether the rollback lets the index go back past file, which left the
// index at leftAt. That is so if:
//
//   - the file had already left when the rollback was written, or
//   - the rollback lists the file under Replaces, and it left before the rollback ended.
func (perm permission) passes(file attest.Key, leftAt attest.Time) bool {
	return leftAt <= perm.At || leftAt < perm.Until && perm.replaces(file)
}

// mayGoBackTo reports whether an active rollback lets the new index list p below the floor.
// The rollback must name p's entry and account for all higher versions, so that it cannot
// be reused to undo a later release.
func (pf *packageFloors) mayGoBackTo(p *listedFile) bool {
	for _, perm := range pf.permissions[pf.name] {
		if !perm.isActiveAt(pf.q.At) || !perm.matches(p) {
			continue
		}
		if pf.listsHigherEntriesOf(perm) && pf.accountsForHigherOffers(perm) && pf.accountsForHigherPast(perm) {
			return true
		}
	}
	return false
}

// isAbove reports whether a file with the given version and architecture is higher than
// perm's entry, and competes with it on the same machines; see [shareClients].
func (pf *packageFloors) isAbove(perm permission, version, architecture string) bool {
	return shareClients(architecture, perm.entry.Architecture) && pf.format.CompareVersions(version, perm.entry.Version) > 0
}

// listsHigherEntriesOf checks a rollback that has several entries for one package. It
// reports whether the entries above perm's entry (see [packageFloors.isAbove]) are listed
// in every component of the new index that lists perm's entry. A component is a part of a
// repository, such as apt's main or contrib.
//
// Without this check, an entry for all architectures could take some machines further
// back than the admins intended.
func (pf *packageFloors) listsHigherEntriesOf(perm permission) bool {
	for _, higher := range pf.permissions[pf.name] {
		if higher.Rollback != perm.Rollback || !pf.isAbove(perm, higher.entry.Version, higher.entry.Architecture) {
			continue
		}
		higherDirs := pf.newOffers.directoriesOf(higher.matches)
		for _, dir := range pf.newOffers.directoriesOf(perm.matches) {
			if !isInSameComponent(dir, higher.entry.Architecture, higherDirs) {
				return false
			}
		}
	}
	return true
}

// isInSameComponent reports whether machines of the given architecture find a file in the
// same component as dir. dir is the directory of a package list, such as main/binary-amd64.
// fileDirs holds the directories of the lists that have the file.
func isInSameComponent(dir, architecture string, fileDirs []string) bool {
	// Without binary-ARCHITECTURE directories, the file must be in dir itself.
	if !strings.HasPrefix(path.Base(dir), "binary-") {
		return slices.Contains(fileDirs, dir)
	}
	// The file must be in the component's list for its architecture. A file for all
	// architectures may instead be in dir itself.
	ownList := path.Join(path.Dir(dir), "binary-"+architecture)
	return slices.Contains(fileDirs, ownList) || architecture == archAll && slices.Contains(fileDirs, dir)
}

// accountsForHigherOffers reports whether perm accounts for each file in the last signed
// index that is above perm's entry. A file is accounted for if:
//
//   - the rollback lists it under Replaces, or
//   - the rollback lists it under Entries or Beside (higher versions that must stay), and
//     the new index has it unchanged in the same place.
//
// A release that came after the rollback meets neither condition.
func (pf *packageFloors) accountsForHigherOffers(perm permission) bool {
	for place, files := range pf.signedOffers {
		for _, p := range files {
			if !pf.isAbove(perm, p.identity.version(), place.architecture) || slices.Contains(perm.Replaces, p.sha256) {
				continue
			}
			isEntry := slices.ContainsFunc(perm.Entries, func(e attest.RollbackEntry) bool { return e.SHA256 == p.sha256 })
			isKnown := isEntry || slices.Contains(perm.Beside, p.sha256)
			stays := slices.ContainsFunc(pf.newOffers[place], func(q *listedFile) bool { return isUnchanged(q, p) })
			if !isKnown || !stays {
				return false
			}
		}
	}
	return true
}

// accountsForHigherPast reports whether perm lets the index go back past each file that
// has left the index and may be higher than perm's entry; see [permission.passes].
// Without this check, a publisher could first remove a later release, and then go back.
func (pf *packageFloors) accountsForHigherPast(perm permission) bool {
	architecture := perm.entry.Architecture
	for file, version := range pf.findVersionsThatLeft(architecture, pf.decidedFilesFor(architecture)) {
		mayBeHigher := pf.isAbove(perm, version, architecture)
		// An unknown version may be higher, unless the file is the entry itself.
		if version == "" {
			mayBeHigher = file != attest.KeyOf(perm.entry.SHA256)
		}
		if mayBeHigher && !perm.passes(file, pf.log.LeftAt(pf.q.Previous, file)) {
			return false
		}
	}
	return true
}

// lowerByPermissions returns the version with which file, which has left the index,
// counts toward the floor. That is version, unless a rollback lowers it. Such a rollback
// must let the index go back past file (see [permission.passes]), apply to clients of
// architecture, and not rest on stolen keys. It may have ended. An empty version is
// unknown, and counts as higher than any other version.
func (pf *packageFloors) lowerByPermissions(version string, file attest.Key, architecture string) string {
	// When the floor is for all architectures, use the file's own architecture if the log
	// knows it. Only those clients were offered the file.
	if decided, _ := pf.log.DecidedPackage(file); architecture == archAll && decided.Architecture != "" {
		architecture = decided.Architecture
	}
	// Find the version to which each rollback takes these clients: the highest of its
	// entries. The lowest of these targets then applies.
	targets := map[*translog.Rollback]string{}
	leftAt := pf.log.LeftAt(pf.q.Previous, file)
	for _, perm := range pf.permissions[pf.name] {
		servesClients := !pf.format.ManyArchitectures || perm.entry.Architecture == architecture || perm.entry.Architecture == archAll
		if perm.Stolen || !servesClients || !perm.passes(file, leftAt) {
			continue
		}
		if target, known := targets[perm.Rollback]; !known || pf.format.CompareVersions(perm.entry.Version, target) > 0 {
			targets[perm.Rollback] = perm.entry.Version
		}
	}
	for _, target := range targets {
		if version == "" || pf.format.CompareVersions(target, version) < 0 {
			version = target
		}
	}
	return version
}

// effectiveExemption returns the exemption on which p's version depends. x is the admins'
// exemption of p's bytes, and is the result if no rollback names p. Rollbacks that have
// ended count too.
//
// If a rollback that names p rests on no stolen key, p needs no exemption, and the result
// is zero. If all of them rest on stolen keys, the result is exemptionByThief, so that
// [evaluation.isForbiddenReturn] does not accept p merely because it is already listed.
func (e *evaluation) effectiveExemption(p *listedFile, x exemption) exemption {
	effective := x
	for _, perm := range e.permissions[p.identity.name()] {
		if perm.entry.SHA256 != p.sha256 {
			continue
		}
		if !perm.Stolen {
			return exemption{}
		}
		effective = exemptionByThief
	}
	return effective
}
