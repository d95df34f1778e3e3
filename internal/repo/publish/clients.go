package publish

import (
	"errors"
	"fmt"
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
// or would break updates for existing apt clients and the user does not accept that. m is
// nil unless the run replaces another tool's index. checkClients does nothing for formats
// other than apt.
func (b *base) checkClients(nextPath string, m *migration) error {
	if b.format.Name != policy.IndexApt {
		return nil
	}
	next, err := readRelease(nextPath)
	if err != nil {
		return err
	}
	before := b.readServedRelease()
	if err := b.checkNames(before, next); err != nil {
		return err
	}
	if m != nil {
		return m.checkLosses(next)
	}
	if before == nil || !before.IsOf(b.target.PublishedAs(b.format)) { // No client has the index under this name yet.
		return nil
	}
	if err := b.checkLosses(lostEntries(before, next)); err != nil {
		return err
	}
	return b.checkReleaseInfo(before, next)
}

// checkLosses is like [publishRun.checkLosses] for what the clients of the other tool's
// index would lose with the Release file next.
func (m *migration) checkLosses(next *repoindex.Release) error {
	losses, err := m.losses(next)
	if err != nil {
		return err
	}
	if err := m.run.checkLosses(losses); err != nil {
		return m.advise(err)
	}
	return nil
}

// checkNames refuses the Release file next if neither its Suite nor its Codename is the
// published name of its index, or if it newly takes the name of another index. A mirror
// could serve such a file in place of that other index, and apt would not notice. before is
// the current Release file, or nil.
func (run *publishRun) checkNames(before, next *repoindex.Release) error {
	publishedName := run.target.PublishedAs(run.format)
	if next.Suite != publishedName && next.Codename != publishedName {
		return failure.Advise(failure.Usagef("the policy publishes %v as %s, so its Suite or its Codename must be %[2]s", run.target.Name(), publishedName),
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
	for _, suite := range run.Policy.Suites {
		for _, index := range suite.Indexes {
			other := signindex.Target{Suite: &suite, Index: &index}
			if index.Format == policy.IndexApt && other.PublishedAs(run.format) == otherName {
				return failure.Advise(failure.Usagef("the policy publishes %v as %s, so %v cannot have that name too", other.Name(), otherName, run.target.Name()),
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
func (run *publishRun) checkLosses(losses []string) error {
	if len(losses) == 0 {
		return nil
	}
	text := "with the new index, " + strings.Join(losses, "; ")
	if !run.request.AcceptsLosses {
		return failure.Advise(errors.New("nothing was published: "+text), "if you intend that, pass --yes")
	}
	run.Progress.Warnf("%s", text)
	return nil
}
