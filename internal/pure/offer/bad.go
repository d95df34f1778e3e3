package offer

import "slices"

// findBad finds the bad releases, and notes the wanted files.
func (j *jointChoice) findBad(requests []Request) error {
	for _, q := range filter(requests, func(q Request) bool { return q.File == nil }) {
		if err := j.addNamed(q); err != nil {
			return err
		}
	}
	named := slices.Clone(j.bad)
	files := filter(requests, func(q Request) bool { return q.File != nil })
	for _, q := range files {
		c := j.choices[q.Index]
		if err := c.checkWanted(q, requests); err != nil {
			return err
		}
		c.wanted = append(c.wanted, c.place(*q.File))
		j.wanted = append(j.wanted, indexFile{*q.File, c})
	}
	for _, q := range files {
		if err := j.addReplaced(q, j.ofSource(named, *q.File)); err != nil {
			return err
		}
	}
	for _, q := range files {
		if c := j.choices[q.Index]; c.isBad[q.File.SHA256] {
			return c.refuse(q, ErrWithdrawn, *q.File)
		}
	}
	return nil
}

// addBad makes the release of a file bad in every index.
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
		if namesakes := filter(release, func(s Span) bool { return s.Name == bad.Name }); len(namesakes) > 0 {
			release = namesakes
		}
		if len(release) > 0 {
			c.bad = append(c.bad, release[0])
		}
	}
}

// addNamed adds the release that a request without a file calls bad.
func (j *jointChoice) addNamed(q Request) error {
	withName := filter(j.choices, func(c *choice) bool { return len(c.signed.spansNamed(q.Name)) > 0 })
	if len(withName) == 0 {
		return j.choices[0].refuse(q, ErrUnknownPackage, File{})
	}
	if q.Version == "" {
		return j.addLastRelease(q, withName)
	}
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

// addLastRelease adds the last release with the name of q. knowing are the indexes that have listed that name.
func (j *jointChoice) addLastRelease(q Request, withName []*choice) error {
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
	for _, last := range uncertain {
		if j.releases.isSameRelease(last.File, bad.File) {
			return last.index.refuse(q, ErrUnrecorded, last.File)
		}
	}
	j.addBad(bad)
	return nil
}

// addReplaced adds the release that the wanted file of q replaces. named are the releases of the same source
// that the person has called bad. If there are any, no further release becomes bad.
func (j *jointChoice) addReplaced(q Request, named []indexFile) error {
	own := j.choices[q.Index]
	wanted := own.place(*q.File)
	var replaced, rolledBack []indexFile
	for _, c := range j.choices {
		files := []Span{wanted}
		if c != own {
			files = c.findFollowers(wanted.File)
		}
		if last := c.findHigherOffer(files); last != nil {
			replaced = append(replaced, indexFile{last.File, c})
		} else if last, _ := c.signed.findLastRelease(q.Name); last != nil && c.Withdrawn[last.SHA256] == WithdrawnByAdmin {
			rolledBack = append(rolledBack, indexFile{last.File, c})
		}
	}
	if len(replaced) == 0 {
		return own.checkNotNewer(q, wanted)
	}
	if len(named) > 0 {
		return j.checkNotOvertaken(q, replaced, named)
	}
	// If an earlier run has died between two indexes, its bad release stays the bad release.
	bad, err := j.findLatest(q, slices.Concat(replaced, rolledBack))
	if err != nil {
		return err
	}
	if err := bad.index.checkUnambiguousOnHost(q, bad.File); err != nil {
		return err
	}
	j.addBad(bad)
	return nil
}

// findHigherOffer returns the highest version that the machines of some files were offered last in place of
// these files. It returns nil if none of them was offered a higher version.
func (c *choice) findHigherOffer(files []Span) *Span {
	var higher []Span
	for _, s := range files {
		if last := c.findLastOfferFor(s); last != nil && c.compare(last.File, s.File) > 0 {
			higher = append(higher, *last)
		}
	}
	return c.highest(higher)
}

// checkNotNewer refuses a wanted file that would be an upgrade.
func (c *choice) checkNotNewer(q Request, wanted Span) error {
	if last := c.findLastOfferFor(wanted); last != nil && c.compare(wanted.File, last.File) > 0 {
		return c.refuse(q, ErrNotOlder, last.File)
	}
	return nil
}

// checkNotOvertaken refuses to go back from offers that are newer than all releases that the person has named.
func (j *jointChoice) checkNotOvertaken(q Request, offers, named []indexFile) error {
	for _, offered := range offers {
		overtakes := func(bad indexFile) bool {
			if own := offered.index.highest(offered.index.signed.releaseOf(bad.File)); own != nil {
				return offered.index.compare(offered.File, own.File) > 0
			}
			isEarlier, _ := j.isLater(bad, offered)
			return !isEarlier
		}
		if !offered.index.isBad[offered.SHA256] && all(named, overtakes) {
			return offered.index.refuse(q, ErrOvertaken, offered.File)
		}
	}
	return nil
}

// findLatest returns the file with the latest release among the last releases of several indexes. It refuses
// q if the order is unknown, because the rollback might then withdraw a good release.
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

// isLater reports whether the last release a of one index came after the last release b of another index. If
// only one index has listed both, that index has moved on. Otherwise the order of their decisions counts.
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
