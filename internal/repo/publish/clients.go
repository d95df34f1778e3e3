package publish

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// checkClients returns an error if the new Release file at nextPath has an unsuitable name,
// or would break updates for existing apt clients and the user does not accept that. It does
// nothing for formats other than apt.
func (d *draft) checkClients(nextPath string) error {
	if d.Format.Name != policy.IndexApt {
		return nil
	}
	text, err := os.ReadFile(nextPath)
	if err != nil {
		return err
	}
	next, err := repoindex.ParseRelease(text)
	if err != nil {
		return err
	}
	var before *repoindex.Release
	if d.Foreign != nil {
		before = d.Foreign.Release
	} else if d.Before != nil {
		before, _ = repoindex.ParseRelease(d.Before.Content) // It was parsed when its packages were read.
	}
	if err := d.checkNames(before, next); err != nil {
		return err
	}
	if d.Foreign != nil {
		return d.checkForeignLosses(next)
	}
	if before == nil || !before.IsOf(d.PublishedAs(d.Format)) { // No client has the index under this name yet.
		return nil
	}
	if err := d.checkLosses(lostEntries(before, next)); err != nil {
		return err
	}
	return d.checkReleaseInfo(before, next)
}

// checkNames refuses the Release file next if neither its Suite nor its Codename is the
// published name of its index, or if it newly takes the name of another index. A mirror
// could serve such a file in place of that other index, and apt would not notice. before is
// the current Release file, or nil.
func (x *IndexState) checkNames(before, next *repoindex.Release) error {
	publishedName := x.PublishedAs(x.Format)
	if next.Suite != publishedName && next.Codename != publishedName {
		return failure.Advise(failure.Usagef("the policy publishes %v as %s, so its Suite or its Codename must be %[2]s", x.Name(), publishedName),
			"pass --field %s, or have the admins change published_as", words.Shell("Suite="+publishedName))
	}
	otherName := next.Suite
	if otherName == publishedName {
		otherName = next.Codename
	}
	// Nothing is newly taken if next has no second name, or if the current file has that
	// name too.
	if otherName == publishedName || before != nil && before.IsOf(otherName) {
		return nil
	}
	for _, suite := range x.client.Policy.Suites {
		for _, index := range suite.Indexes {
			other := signindex.Target{Suite: &suite, Index: &index}
			if index.Format == policy.IndexApt && other.PublishedAs(x.Format) == otherName {
				return failure.Advise(failure.Usagef("the policy publishes %v as %s, so %v cannot have that name too", other.Name(), otherName, x.Name()),
					"choose another name, or have the admins change published_as")
			}
		}
	}
	return nil
}

// lostEntries describes the sources.list entries that work with the Release file before,
// but not with next. For most of them apt only warns and exits with status 0, so nobody
// notices that the updates have ended.
func lostEntries(before, next *repoindex.Release) (losses []string) {
	for _, component := range before.Components {
		if !slices.Contains(next.Components, component) {
			losses = append(losses, fmt.Sprintf("clients that use the component %s get no more updates", words.Plain(component)))
		}
	}
	if before.Codename != "" && !next.IsOf(before.Codename) {
		losses = append(losses, fmt.Sprintf("clients that use the Codename %s get no more updates", words.Plain(before.Codename)))
	}
	if before.Suite != "" && before.Suite != next.Suite {
		losses = append(losses, fmt.Sprintf("clients that name the Suite %s in an entry, in a pin or for unattended upgrades may get no more updates", words.Plain(before.Suite)))
	}
	if slices.ContainsFunc(before.Files, func(f repoindex.File) bool { return path.Base(f.Name) == "Sources" && f.Size > 0 }) {
		losses = append(losses, "deb-src entries get no more source packages, which only a tool with a hook can serve")
	}
	return losses
}

// checkLosses returns an error that lists losses, unless losses is empty. If the user has
// passed --yes, it only warns.
func (e *Edit) checkLosses(losses []string) error {
	if len(losses) == 0 {
		return nil
	}
	text := "with the new index, " + strings.Join(losses, "; ")
	if !e.change.AcceptsLosses {
		return failure.Advise(errors.New("nothing was published: "+text), "if you intend that, pass --yes")
	}
	e.client.Progress.Warnf("%s", text)
	return nil
}

// checkReleaseInfo refuses the Release file next if it differs from before in a way that apt's users
// would have to confirm. It only warns if the user has passed --yes, or has set no field: the change
// then comes from a repair, such as a restore.
func (e *Edit) checkReleaseInfo(before, next *repoindex.Release) error {
	changes := releaseInfoChanges(before, next)
	if len(changes) == 0 {
		return nil
	}
	text := fmt.Sprintf("apt update will fail on every machine that already uses this repository, and say that it %s. "+
		"Such a machine gets no updates from it, not even unattended upgrades, until its user runs `apt-get update --allow-releaseinfo-change`", strings.Join(changes, ", and "))
	if len(e.change.Fields) > 0 && !e.change.AcceptsLosses && !e.change.Restore {
		return failure.Advise(errors.New("nothing was published: with the new index, "+text), "if you intend that, pass --yes")
	}
	e.client.Progress.Warnf("%s", text)
	return nil
}

// releaseInfoChanges returns the differences between before and next that apt requires its
// user to confirm, worded as in apt's messages.
func releaseInfoChanges(before, next *repoindex.Release) []string {
	var changes []string
	for _, f := range []struct{ name, before, next string }{
		{"Origin", before.Origin, next.Origin},
		{"Label", before.Label, next.Label},
		{"Codename", before.Codename, next.Codename},
	} {
		if f.before != f.next {
			changes = append(changes, fmt.Sprintf("changed its '%s' value from '%s' to '%s'", f.name, f.before, f.next))
		}
	}
	if defaultPriority(before) != defaultPriority(next) {
		changes = append(changes, fmt.Sprintf("changed its default priority for apt_preferences(5) from %d to %d", defaultPriority(before), defaultPriority(next)))
	}
	return changes
}

// defaultPriority returns the priority that apt gives to the packages of a release.
func defaultPriority(release *repoindex.Release) int {
	const standard, upgradesOnly, onRequest = 500, 100, 1
	switch {
	case !release.NotAutomatic:
		return standard
	case release.ButAutomaticUpgrades:
		return upgradesOnly
	}
	return onRequest
}
