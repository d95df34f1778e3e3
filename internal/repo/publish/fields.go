package publish

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// parseFields returns the fields that the publication sets in the index: p.Fields, which
// only an apt Release file can have, and a field for p.Keep, the number of versions to
// list.
func (p Publication) parseFields(format *indexformat.Format) ([]deb822.Field, error) {
	if len(p.Fields) > 0 && format.Name != policy.IndexApt {
		return nil, failure.Usagef("an index for %s has no fields; leave out --field", format.Name)
	}
	if p.Keep != "" && !format.ManyVersions {
		return nil, failure.Advise(failure.Usagef("%s knows only one version of each package in a repository; leave out --keep", format.Name),
			"to go on offering an old version, build it as a package with a name of its own, such as hello1")
	}
	var fields []deb822.Field
	for _, text := range p.Fields {
		f, err := repodir.ParseField(text)
		if err != nil {
			return nil, failure.Usagef("--field: %w", err)
		}
		fields = append(fields, f)
	}
	if p.Keep == "" {
		return fields, nil
	}
	keep, err := repodir.ParseKeep(p.Keep)
	if err != nil {
		return nil, failure.Usagef("--keep: %w", err)
	}
	return append(fields, keep), nil
}

// defaultFields returns the fields that a new apt repository has unless the run sets or inherits
// others: an Origin, which is the log's name. apt refuses a repository whose Origin changes, so it
// returns nil whenever clients may know the repository without that field.
func (b *base) defaultFields() []deb822.Field {
	if b.format.Name != policy.IndexApt || b.request.Restore || osfile.Exists(b.path) {
		return nil
	}
	origin := []deb822.Field{{Name: "Origin", Value: b.Policy.Log.Origin}}
	// The place has lost a repository that was signed before.
	if b.last != nil {
		if signed, _ := repodir.ParseFields(b.last.Content); signed.Has("Origin") {
			return origin
		}
		return nil
	}
	if neverSigned := b.accepted != nil && b.accepted.Request.IsZero(); !neverSigned || b.repo.HasForeignPool() {
		return nil
	}
	return origin
}

// inheritedFields returns the fields that a new repository copies from the last signed
// index, or nil if it copies none, as for pacman, whose index has no fields. Without the
// same Origin and Label, apt would stop updating on the machines of existing clients.
func (b *base) inheritedFields(ctx context.Context) []deb822.Field {
	// Inherit only in a directory without an index. A restore adopts the fields itself, and
	// pacman (the format without ManyVersions) has none.
	if b.lastIfDirectoryHasNoIndex() == nil || b.request.Restore || !b.format.ManyVersions {
		return nil
	}
	fields, err := repodir.ParseFields(b.last.Content)
	if err == nil && len(fields) > 0 {
		_, err = signindex.VerifySigned(ctx, b.publishRun.Client, b.last)
	}
	if err != nil {
		b.Progress.Warnf("the new repository does not get Origin, Label and the other settings of the last signed index, unless --field and --keep set them: %v", err)
		return nil
	}
	return repodir.FieldsUnder(b.target.PublishedAs(b.format), fields)
}

// checkReleaseInfo refuses the Release file next if it differs from before in a way that apt's users
// would have to confirm. It only warns if the user has passed --yes, or has set no field: the change
// then comes from a repair, such as a restore.
func (b *base) checkReleaseInfo(before, next *repoindex.Release) error {
	changes := releaseInfoChanges(before, next)
	if len(changes) == 0 {
		return nil
	}
	text := fmt.Sprintf("apt update will fail on every machine that already uses this repository, and say that it %s. "+
		"Such a machine gets no updates from it, not even unattended upgrades, until its user runs `apt-get update --allow-releaseinfo-change`", strings.Join(changes, ", and "))
	if len(b.request.Fields) > 0 && !b.request.AcceptsLosses && !b.request.Restore {
		return failure.Advise(errors.New("nothing was published: with the new index, "+text), "if you intend that, pass --yes")
	}
	b.Progress.Warnf("%s", text)
	return nil
}

// readServedRelease returns the Release file that clients have, or nil if there is none.
func (b *base) readServedRelease() *repoindex.Release {
	if last := b.lastIfDirectoryHasNoIndex(); last != nil {
		release, _ := repoindex.ParseRelease(last.Content) // The download has parsed it already.
		return release
	}
	release, _ := readRelease(b.path) // A new repository has none.
	return release
}

func readRelease(path string) (*repoindex.Release, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return repoindex.ParseRelease(text)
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
