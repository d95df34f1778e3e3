package coverage

import (
	"path"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// permission is one entry of a statement with which the admins let the index go back.
type permission struct {
	*translog.Rollback

	entry attest.RollbackEntry // with the name and the architecture as a listing spells them
}

// readPermissions returns the permissions of the index by the names of their packages.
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

// matches reports whether a file is listed exactly as the admins saw it.
func (m permission) matches(p *listedFile) bool {
	return m.entry == attest.RollbackEntry{
		SHA256:       p.sha256,
		Name:         p.identity.name(),
		Version:      p.identity.version(),
		Architecture: p.identity.architecture(),
		Relations:    p.relations,
	}
}

func (m permission) isActiveAt(at attest.Time) bool { return !m.Stolen && at < m.Until }

func (m permission) replaces(file attest.Key) bool {
	return slices.ContainsFunc(m.Replaces, func(d attest.Digest) bool { return attest.KeyOf(d) == file })
}

// passes reports whether the admins have agreed to go below a file that left the index at some time.
func (m permission) passes(file attest.Key, left attest.Time) bool {
	return left <= m.At || left < m.Until && m.replaces(file)
}

// mayGoBackTo reports whether a permission lets the index list a file below the floor now.
func (pf *packageFloors) mayGoBackTo(p *listedFile) bool {
	for _, m := range pf.permissions[pf.name] {
		if !m.isActiveAt(pf.q.At) || !m.matches(p) {
			continue
		}
		if pf.listsHigherEntriesOf(m) && pf.accountsForHigherOffers(m) && pf.accountsForHigherPast(m) {
			return true
		}
	}
	return false
}

// isAbove reports whether some machine would prefer a version to the entry of a permission.
func (pf *packageFloors) isAbove(m permission, version, architecture string) bool {
	return shareClients(architecture, m.entry.Architecture) && pf.format.CompareVersions(version, m.entry.Version) > 0
}

// listsHigherEntriesOf reports whether the machines that are to get a higher entry of the same statement find it
// wherever they find this entry. Otherwise a file for all architectures could take them too far back.
func (pf *packageFloors) listsHigherEntriesOf(m permission) bool {
	for _, higher := range pf.permissions[pf.name] {
		if higher.Rollback != m.Rollback || !pf.isAbove(m, higher.entry.Version, higher.entry.Architecture) {
			continue
		}
		found := pf.now.directoriesOf(higher.matches)
		for _, dir := range pf.now.directoriesOf(m.matches) {
			if !isInSameComponent(dir, higher.entry.Architecture, found) {
				return false
			}
		}
	}
	return true
}

// isInSameComponent reports whether the machines of an architecture find a file in one of some directories of
// lists, if they read the component of another directory.
func isInSameComponent(dir, architecture string, found []string) bool {
	if !strings.HasPrefix(path.Base(dir), "binary-") {
		return slices.Contains(found, dir)
	}
	ownList := path.Join(path.Dir(dir), "binary-"+architecture)
	return slices.Contains(found, ownList) || architecture == archAll && slices.Contains(found, dir)
}

// accountsForHigherOffers reports whether each higher version in the last signed index either may give way, or
// was meant to stay and does. A release that came after the permission is neither.
func (pf *packageFloors) accountsForHigherOffers(m permission) bool {
	for at, files := range pf.signed {
		for _, p := range files {
			if !pf.isAbove(m, p.identity.version(), at.architecture) || slices.Contains(m.Replaces, p.sha256) {
				continue
			}
			isEntry := slices.ContainsFunc(m.Entries, func(e attest.RollbackEntry) bool { return e.SHA256 == p.sha256 })
			isKnown := isEntry || slices.Contains(m.Beside, p.sha256)
			stays := slices.ContainsFunc(pf.now[at], func(q *listedFile) bool { return isUnchanged(q, p) })
			if !isKnown || !stays {
				return false
			}
		}
	}
	return true
}

// accountsForHigherPast reports whether the permission passes every file that has left the index, and may be
// higher than its entry. Otherwise a publisher could first remove a later release, and then go back.
func (pf *packageFloors) accountsForHigherPast(m permission) bool {
	architecture := m.entry.Architecture
	for file, version := range pf.findVersionsThatLeft(architecture, pf.decidedFilesFor(architecture)) {
		mayBeHigher := pf.isAbove(m, version, architecture)
		if version == "" {
			mayBeHigher = file != attest.KeyOf(m.entry.SHA256)
		}
		if mayBeHigher && !m.passes(file, pf.log.LeftAt(pf.q.Previous, file)) {
			return false
		}
	}
	return true
}

// lowerByPermissions returns the version to which the admins have lowered a file that has left the index,
// for the clients of an architecture. An empty version is unknown, and so may be higher than any other version.
func (pf *packageFloors) lowerByPermissions(version string, file attest.Key, architecture string) string {
	if decided, _ := pf.log.DecidedPackage(file); architecture == archAll && decided.Architecture != "" {
		architecture = decided.Architecture // Only these clients were offered the file.
	}
	// Of the entries of one statement, clients get the highest.
	targets := map[*translog.Rollback]string{}
	left := pf.log.LeftAt(pf.q.Previous, file)
	for _, m := range pf.permissions[pf.name] {
		servesClients := !pf.format.ManyArchitectures || m.entry.Architecture == architecture || m.entry.Architecture == archAll
		if m.Stolen || !servesClients || !m.passes(file, left) {
			continue
		}
		if target, known := targets[m.Rollback]; !known || pf.format.CompareVersions(m.entry.Version, target) > 0 {
			targets[m.Rollback] = m.entry.Version
		}
	}
	for _, target := range targets {
		if version == "" || pf.format.CompareVersions(target, version) < 0 {
			version = target
		}
	}
	return version
}

// effectiveExemption returns the exemption on which the version of a listed file rests. A file that a permission
// names no longer depends on an exemption that has run out. But it must go if only a thief has permitted it.
func (e *evaluation) effectiveExemption(p *listedFile, x exemption) exemption {
	reason := x
	for _, m := range e.permissions[p.identity.name()] {
		if m.entry.SHA256 != p.sha256 {
			continue
		}
		if !m.Stolen {
			return exemption{}
		}
		reason = exemptionByThief
	}
	return reason
}
