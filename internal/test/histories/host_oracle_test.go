package histories_test

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// intent describes what an honest user wants a command to achieve.
type intent struct {
	publishes release
	keep      int
	prunes    bool      // deletes the files that no index lists
	bad       []release // the releases to roll back
	target    release   // the release to return to, if a rollback names its file
	index     string    // limits the command to one index
	isAdvised bool      // the command comes from a hint
}

// takesOut reports whether a rollback is meant to take r out of the indexes.
func (i *intent) takesOut(r release) bool {
	isAboveTarget := r.source == i.target.source && i.target.version.isBelow(r.version)
	return slices.Contains(i.bad, r) || isAboveTarget && r.version.isBelow(newestOf(r.source, i.bad).version)
}

// hostOracle judges what clients get from the host. It does not predict an index, but checks these promises:
//
//  1. Each index matches its signature, and the host has each listed file.
//  2. Only the releases of honest jobs are listed, with the fields and the number of versions that these jobs chose.
//  3. A release leaves an index only for enough newer versions, by a rollback, or because it is withdrawn.
//     If the index keeps several versions, one of the newer versions has the same major version.
//  4. A successful command has announced each change in what clients install, by its arguments or its output.
//  5. After a successful command, apt and dnf get the same releases, and the command has had its effect.
//  6. The admins' keys withdraw only bad releases, and a rollback goes no further back than it must.
//
// [player.judgeDoctor] and [player.followFirstHint] add that doctor notices an index that has not arrived, and
// that the first hint of a refusal leads out.
//
// A bucket has no atomic update, so two faults may last there until the next successful command. dnf gets a
// signature that does not match if an upload stops between repomd.xml.asc and repomd.xml. And a command that has
// begun its upload before another command may overwrite that command's index, and then die.
// A bucket also keeps the deb of a release whose rpm it refuses, and a thief can have that deb listed for apt alone.
type hostOracle struct {
	served view // the last view that was judged

	intents   []*intent // of all honest commands, except the rollbacks that were refused
	delivered []release // listed after a successful command
	takenBack []release // by a successful rollback
	stolen    []release // withdrawn by the thief
	hidden    []release // removed by the thief from an index that was never served
	refused   []release // the host refuses one of their packages

	isTorn, isOverwritten bool // the two faults of a bucket
}

const (
	defaultKeep = 5
	thiefsLabel = "Stolen"
)

func (o *hostOracle) anyIntent(matches func(*intent) bool) bool {
	return slices.ContainsFunc(o.intents, matches)
}

func (o *hostOracle) isBad(r release) bool {
	return o.anyIntent(func(i *intent) bool { return slices.Contains(i.bad, r) })
}

func (o *hostOracle) isHonest(r release) bool {
	return o.anyIntent(func(i *intent) bool { return i.publishes == r })
}

func (o *hostOracle) isWithdrawn(r release) bool { return o.isBad(r) || slices.Contains(o.stolen, r) }

// isGood reports whether nobody has asked to take r away from clients.
func (o *hostOracle) isGood(r release) bool {
	return !o.isWithdrawn(r) && !o.anyIntent(func(i *intent) bool { return i.takesOut(r) })
}

// offer returns the newest release of a project that apt or dnf installs.
func (o *hostOracle) offer(project string) release {
	return newestOf(project, slices.Concat(o.served[aptIndex].listed, o.served[rpmIndex].listed))
}

func (o *hostOracle) isOffered(r release) bool { return o.offer(r.source) == r }

// bestOf returns the newest good release of a project that clients have ever been able to install, and that a
// rollback can find.
func (o *hostOracle) bestOf(project string) release {
	return newestOf(project, filter(o.delivered, func(r release) bool { return o.isGood(r) && !o.looksRemoved(r) }))
}

// looksRemoved reports whether pruning may have deleted r after the thief removed it. The
// thief's removal is then indistinguishable from an honest removal.
func (o *hostOracle) looksRemoved(r release) bool {
	isListed := slices.Contains(o.served[aptIndex].listed, r)
	return slices.Contains(o.hidden, r) && !isListed && o.anyIntent(func(i *intent) bool { return i.prunes })
}

// judge checks the promises that hold at any moment.
func (o *hostOracle) judge(now view, withdrawnByAdmins []release) error {
	for _, r := range withdrawnByAdmins {
		if !o.isBad(r) {
			return fmt.Errorf("the admins have withdrawn %v, which nobody has called bad", r)
		}
	}
	if o.isOverwritten {
		return nil
	}
	for index, x := range now {
		if err := o.judgeIndex(o.served[index], x); err != nil {
			return fmt.Errorf("index %s went from %v to %v: %w", index, o.served[index].listed, x.listed, err)
		}
	}
	o.served = now
	return nil
}

func (o *hostOracle) judgeIndex(before, now servedIndex) error {
	isKnownFault := o.isTorn && errors.Is(now.damage, errSignature)
	if now.damage != nil && !isKnownFault {
		return now.damage
	}
	if strings.Contains(now.fields, thiefsLabel) || before.fields != "" && now.fields != before.fields {
		return fmt.Errorf("it has other fields:\n%s", now.fields)
	}
	isChosen := now.keep == defaultKeep || o.anyIntent(func(i *intent) bool { return i.keep == now.keep })
	if now.listed != nil && !isChosen {
		return fmt.Errorf("it keeps %d versions, which no job has asked for", now.keep)
	}
	for _, r := range now.listed {
		if !o.isHonest(r) {
			return fmt.Errorf("no honest job has published %v", r)
		}
		if slices.Contains(o.takenBack, r) {
			return fmt.Errorf("%v is listed, although it was rolled back", r)
		}
	}
	for _, r := range before.listed {
		if o.isGood(r) && !now.hasOrOutranks(r) {
			return fmt.Errorf("%v is lost", r)
		}
	}
	return nil
}

// hasOrOutranks reports whether the index lists r, or has no room for r because of newer versions.
func (x servedIndex) hasOrOutranks(r release) bool {
	newer := filter(x.listed, func(other release) bool { return other.source == r.source && r.version.isBelow(other.version) })
	return slices.Contains(x.listed, r) || len(newer) >= max(x.keep, 1) && (x.keep <= 1 || x.covers(r))
}

// covers reports whether the index lists r, or a newer release of its major version.
func (x servedIndex) covers(r release) bool {
	return slices.ContainsFunc(x.listed, func(other release) bool {
		return other.source == r.source && other.version.hasMajorOf(r.version) && !other.version.isBelow(r.version)
	})
}

// judgeSuccess checks the further promises of a command that has ended with status 0 and has printed output.
// It is called after judge. before is the view from which the command has started or resumed.
func (o *hostOracle) judgeSuccess(i *intent, before view, output string) error {
	for index, x := range o.served {
		if i.index != "" && i.index != index {
			continue
		}
		if err := errors.Join(i.judgeAnnouncement(before[index], x, output), o.judgeEffect(i, index)); err != nil {
			return fmt.Errorf("index %s went from %v to %v: %w", index, before[index].listed, x.listed, err)
		}
	}
	if i.index != "" {
		return nil
	}
	debs, rpms := o.served[aptIndex], o.served[rpmIndex]
	for _, r := range slices.Concat(debs.listed, rpms.listed) {
		isIncomplete := slices.Contains(o.refused, o.offer(r.source))
		if r.source != debsOnly && !isIncomplete && debs.offer(r.source) != rpms.offer(r.source) {
			return fmt.Errorf("apt installs %v, but dnf installs %v", debs.offer(r.source), rpms.offer(r.source))
		}
	}
	o.delivered = append(o.delivered, debs.listed...)
	o.takenBack = append(o.takenBack, i.bad...)
	return nil
}

func (i *intent) judgeAnnouncement(before, now servedIndex, output string) error {
	for _, r := range slices.Concat(before.listed, now.listed) {
		offer := now.offer(r.source)
		if offer == before.offer(r.source) || offer.source != "" && (offer == i.publishes || offer == i.target) {
			continue
		}
		version := "nothing"
		if offer.source != "" {
			version = regexp.QuoteMeta(debVersion(offer.version))
		}
		// The line of a change, or the name of a file.
		if !regexp.MustCompile(r.source + `(\b.* -> |[_-])` + version).MatchString(output) {
			return fmt.Errorf("the command has not announced that clients get %s of %s", version, r.source)
		}
	}
	return nil
}

func (o *hostOracle) judgeEffect(i *intent, index string) error {
	x := o.served[index]
	concerns := func(r release) bool { return r.source != "" && slices.Contains(indexesOf(r), index) }
	if concerns(i.publishes) && o.isGood(i.publishes) && (!x.hasOrOutranks(i.publishes) || !x.covers(i.publishes)) {
		return fmt.Errorf("%v is not listed", i.publishes)
	}
	if concerns(i.publishes) && i.keep > 0 && x.keep != i.keep {
		return fmt.Errorf("it keeps %d versions", x.keep)
	}
	if concerns(i.publishes) && x.hasOldKey {
		return errors.New("it has the signature of a retired key")
	}
	if slices.ContainsFunc(x.listed, i.takesOut) {
		return errors.New("the rollback has left a release that it was to take out")
	}
	for _, bad := range filter(i.bad, concerns) {
		if best := o.bestOf(bad.source); x.offer(bad.source).version.isBelow(best.version) {
			return fmt.Errorf("the rollback has gone below %v", best)
		}
	}
	return nil
}
