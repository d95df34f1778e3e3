package history

import "slices"

// findBad resolves the requests of a rollback into bad releases and wanted files, and
// stores them in j and in its choices, of which there is one per index. A bad release is a
// release that the rollback withdraws. A wanted file is a file that the user passed as the
// version to go back to.
//
// Files of an index are represented by a [Span]: a file with the period during which the
// index listed it. Each choice c has two histories: c.signed is the history as signed, and
// c's own methods use that history adjusted to what the repository's server (the [Host])
// really serves.
func (j *jointChoice) findBad(requests []Request) error {
	// A request without a file names a bad release.
	for _, q := range filter(requests, func(q Request) bool { return q.File == nil }) {
		if err := j.addNamed(q); err != nil {
			return err
		}
	}
	// A request with a file names a wanted file.
	namedBad := slices.Clone(j.bad)
	fileRequests := filter(requests, func(q Request) bool { return q.File != nil })
	for _, q := range fileRequests {
		c := j.choices[q.Index]
		if err := c.checkWanted(q, requests); err != nil {
			return err
		}
		c.wanted = append(c.wanted, c.spanFor(*q.File))
		j.wanted = append(j.wanted, indexFile{*q.File, c})
	}
	// A wanted file also implies a bad release: the release that it replaces.
	for _, q := range fileRequests {
		if err := j.addReplaced(q, j.ofSource(namedBad, *q.File)); err != nil {
			return err
		}
	}
	// Now that all bad releases are known, refuse a wanted file that belongs to one of
	// them.
	for _, q := range fileRequests {
		if c := j.choices[q.Index]; c.isBad[q.File.SHA256] {
			return c.refuse(q, ErrWithdrawn, *q.File)
		}
	}
	return nil
}

// addBad marks all files of the release of bad as bad, in every index.
func (j *jointChoice) addBad(bad indexFile) {
	if bad.index.isBad[bad.SHA256] {
		return
	}
	j.bad = append(j.bad, bad)
	for _, c := range j.choices {
		release := slices.Concat(c.signed.releaseOf(bad.File), c.releaseOf(bad.File))
		for _, s := range release {
			c.isBad[s.SHA256] = true
		}
		// One file represents the release in the plan. Prefer a file of the same package as
		// bad.
		if namesakes := filter(release, func(s Span) bool { return s.Name == bad.Name }); len(namesakes) > 0 {
			release = namesakes
		}
		if len(release) > 0 {
			c.bad = append(c.bad, release[0])
		}
	}
}

// addNamed marks as bad the release that q names: the release with q.Version, or the last
// release if q has no version.
func (j *jointChoice) addNamed(q Request) error {
	withName := filter(j.choices, func(c *choice) bool { return len(c.signed.spansNamed(q.Name)) > 0 })
	if len(withName) == 0 {
		return j.choices[0].refuse(q, ErrUnknownPackage, File{})
	}
	if q.Version == "" {
		return j.addLastRelease(q, withName)
	}
	// Search all indexes for the exact version first, and only then for the upstream
	// version.
	for _, find := range []func(*record, Request) *Span{(*record).findVersion, (*record).findUpstreamVersion} {
		isFound := false
		for _, c := range withName {
			if s := find(c.signed, q); s != nil {
				j.addBad(indexFile{s.File, c})
				isFound = true
			}
		}
		if isFound {
			return nil
		}
	}
	return withName[0].refuse(q, ErrUnknownVersion, withName[0].signed.spansNamed(q.Name)[0].File)
}

// addLastRelease marks as bad the last release of q.Name. withName are the indexes that
// have ever listed that name. It refuses q if it is not certain which release the user
// means.
func (j *jointChoice) addLastRelease(q Request, withName []*choice) error {
	// Each index has its own last release. The latest of these is the bad release.
	var candidates, uncertain []indexFile
	for _, c := range withName {
		last, isCertain := c.signed.findLastRelease(q.Name)
		if err := c.checkUnambiguousOnHost(q, last.File); err != nil {
			return err
		}
		candidates = append(candidates, indexFile{last.File, c})
		if !isCertain {
			uncertain = append(uncertain, indexFile{last.File, c})
		}
	}
	bad, err := j.findLatest(q, candidates)
	if err != nil {
		return err
	}
	// A last release that predates the recorded history may itself be the result of a
	// rollback.
	for _, last := range uncertain {
		if j.releases.isSameRelease(last.File, bad.File) {
			return last.index.refuse(q, ErrUnrecorded, last.File)
		}
	}
	j.addBad(bad)
	return nil
}

// addReplaced marks as bad the release that the wanted file of q replaces. namedBad are the
// releases of the same source that the user explicitly named as bad. If there are any,
// addReplaced only checks q, and marks no further release.
func (j *jointChoice) addReplaced(q Request, namedBad []indexFile) error {
	own := j.choices[q.Index]
	wanted := own.spanFor(*q.File)
	// For each index, find the higher version that the wanted release replaces. If an admin
	// has withdrawn the index's last release, an earlier run has begun to roll that index
	// back. In the other indexes, the wanted release is represented by its followers: the
	// files of that release that those indexes can offer.
	var replaced, rolledBack []indexFile
	for _, c := range j.choices {
		files := []Span{wanted}
		if c != own {
			files = c.findFollowers(wanted.File)
		}
		if last := c.findHigherOffer(files); last != nil {
			replaced = append(replaced, indexFile{last.File, c})
		}
		if last, _ := c.signed.findLastRelease(q.Name); last != nil && c.Withdrawn[last.SHA256] == WithdrawnByAdmin {
			rolledBack = append(rolledBack, indexFile{last.File, c})
		}
	}
	// No index offers a higher version, so q makes no release bad.
	if len(replaced) == 0 {
		return own.checkNotNewer(q, wanted)
	}
	if len(namedBad) > 0 {
		return j.checkNotOvertaken(q, replaced, namedBad)
	}
	// The bad release of an earlier run must stay the bad release, even if that run was
	// interrupted between two indexes, or if its files were removed by hand since.
	isBelowRolledBack := func(offer indexFile) bool {
		return slices.ContainsFunc(rolledBack, func(last indexFile) bool {
			return last.index == offer.index && offer.index.CompareSources(offer.File, last.File) < 0
		})
	}
	bad, err := j.findLatest(q, slices.Concat(slices.DeleteFunc(replaced, isBelowRolledBack), rolledBack))
	if err != nil {
		return err
	}
	if err := bad.index.checkUnambiguousOnHost(q, bad.File); err != nil {
		return err
	}
	j.addBad(bad)
	return nil
}

// findHigherOffer returns the highest offer that one of files would downgrade, or nil if
// there is none. An offer is the file that machines choose in a [Slot] (one package on one
// architecture). For a slot that is empty now, its last offer counts.
func (c *choice) findHigherOffer(files []Span) *Span {
	var higher []Span
	for _, s := range files {
		if last := c.findLastOfferFor(s); last != nil && c.compare(last.File, s.File) > 0 {
			higher = append(higher, *last)
		}
	}
	return c.highest(higher)
}

// checkNotNewer refuses q if wanted is newer than the last offer in its slots, and so would
// be an upgrade.
func (c *choice) checkNotNewer(q Request, wanted Span) error {
	if last := c.findLastOfferFor(wanted); last != nil && c.compare(wanted.File, last.File) > 0 {
		return c.refuse(q, ErrNotOlder, last.File)
	}
	return nil
}

// checkNotOvertaken refuses q if one of offers is not bad, and is newer than all releases
// in namedBad. For example, if the user names 1.2 as bad and passes the file of 1.1 while
// the index offers 1.3, going back would also take away 1.3.
func (j *jointChoice) checkNotOvertaken(q Request, offers, namedBad []indexFile) error {
	for _, offered := range offers {
		overtakes := func(bad indexFile) bool {
			if highestBad := offered.index.highest(offered.index.signed.releaseOf(bad.File)); highestBad != nil {
				return offered.index.compare(offered.File, highestBad.File) > 0
			}
			// This index never listed the bad release, so versions cannot be compared. If
			// the order is unknown, assume that the offer is newer.
			isBadLater, _ := j.isLater(bad, offered)
			return !isBadLater
		}
		if !offered.index.isBad[offered.SHA256] && all(namedBad, overtakes) {
			return offered.index.refuse(q, ErrOvertaken, offered.File)
		}
	}
	return nil
}

// findLatest returns the candidate with the latest release. candidates are the last
// releases of several indexes, and must not be empty. It refuses q if their order is
// unknown, because the rollback might then withdraw a good release.
func (j *jointChoice) findLatest(q Request, candidates []indexFile) (indexFile, error) {
	latest := candidates[0]
	for _, other := range candidates[1:] {
		if j.releases.isSameRelease(other.File, latest.File) {
			continue
		}
		isLater, isKnown := j.isLater(other, latest)
		if !isKnown {
			return indexFile{}, latest.index.refuseBetween(q, ErrTwoReleases, latest.File, other.File)
		}
		if isLater {
			latest = other
		}
	}
	return latest, nil
}

// isLater reports whether a, the last release of one index, came after b, the last release
// of another index. If only one of the indexes has listed both releases, its last release
// is the later one. Otherwise the order of the releases' decisions in the log counts, and
// isKnown is false if either decision is unknown.
func (j *jointChoice) isLater(a, b indexFile) (isLater, isKnown bool) {
	aKnowsB := a.index.hasListedRelease(b.File)
	if aKnowsB != b.index.hasListedRelease(a.File) {
		return aKnowsB, true
	}
	entryOfA, isADecided := j.releases.Decided[j.releases.ReleaseOf(a.File)]
	entryOfB, isBDecided := j.releases.Decided[j.releases.ReleaseOf(b.File)]
	isKnown = isADecided && isBDecided
	return isKnown && entryOfA > entryOfB, isKnown
}

func (c *choice) hasListedRelease(f File) bool { return len(c.signed.releaseOf(f)) > 0 }
