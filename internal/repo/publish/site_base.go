package publish

import (
	"context"
	"path"
	"slices"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// beginFromServed implements [base.begin] for a remote (a bucket or a Git branch). The run
// starts from the index that the remote serves. If that is not the last signed index, the
// run supersedes the last signed index, and takes over only its carried files: the packages
// that the remote has, but does not list yet. See [continuation].
func (b *base) beginFromServed() (supersedes bool, err error) {
	c := b.continuation
	b.accepted = &bus.IndexBase{Request: b.request.site.lastSigned[b.indexName]}
	b.last = c.unserved
	// If the remote serves an index, the run continues it. Otherwise the run starts a new
	// repository. If an index was signed before, that must lose nothing, unless the user
	// has passed --supersede.
	switch {
	case c.isServed:
	case c.unserved == nil:
		b.Progress.Notef("starting a new repository in %s, for %v", b.request.place(), b.indexName)
	case !b.request.Supersede:
		err = b.checkNothingIsLost()
	}
	return c.unserved != nil, err
}

// checkNothingIsLost refuses to start a new repository on a remote without an index, if
// clients would lose a package or a field, such as Origin, of the last signed index. The
// index can be missing because another tool has replaced the branch. The run must not
// restore the repository automatically, because the last signed index may come from a
// stolen key.
func (b *base) checkNothingIsLost() error {
	signedFields, _ := repodir.ParseFields(b.last.Content) // A database of pacman has no fields.
	c := b.continuation
	isCarried := filesOfEntries(c.carried)
	// A package of the last signed index is lost unless it is carried over, is withdrawn,
	// or is replaced by a file that the run adds.
	lacking := slices.DeleteFunc(slices.Clone(b.last.Packages), func(e repoindex.Entry) bool { return isCarried[e.File] || c.isWithdrawn(e) })
	dropped, err := repodir.NotReplacedBy(b.format.Name, lacking, append(signedFields, b.request.fields...), b.request.Add)
	if err != nil {
		return err
	}
	var lost []string
	if len(dropped) > 0 {
		lost = append(lost, summarizePackages(dropped))
	}
	// A field is lost unless the run sets the same value. The number of versions to keep
	// does not count.
	next := deb822.Paragraph(slices.Concat(b.request.fields, b.defaultFields()))
	for _, f := range signedFields {
		if f.Name != indexrecord.KeepField && next.Get(f.Name) != f.Value {
			lost = append(lost, "the field "+f.Name)
		}
	}
	if lost == nil && len(c.carried) == 0 {
		b.Progress.Warnf("starting a new repository in %s, although %v was signed before; check REMOTE or --remote; "+
			"if the host has lost your repository, upload the installation page again, and publish the packages that clients still need", b.request.place(), b.indexName)
	}
	if lost == nil {
		return nil
	}
	return b.wrongPlacef("%v is missing there, and with a new index clients would lose %s", b.indexName, words.And(lost))
}

// continueServed applies run.continuation to the next index: it removes the withdrawn
// files, and adds the carried files unless a rollback or other versions exclude them.
func (run *publishRun) continueServed() error {
	c := run.continuation
	for _, e := range c.served {
		withdrawal, isWithdrawn := c.withdrawn[e.SHA256]
		if !isWithdrawn {
			continue
		}
		if !run.rollsBack(e) {
			run.Progress.Warnf("%s leaves the repository, because %s has withdrawn it: %s", path.Base(e.File), withdrawal.By, withdrawal.Reason)
		}
		if err := run.repo.Remove(run.repo.Path(e.File)); err != nil {
			return err
		}
	}
	for _, e := range c.carried {
		if run.rollsBack(e) {
			continue // It would push out the version that is to stay.
		}
		isListed, err := run.repo.CarryOver(e.File, run.renewsSignature(e))
		if err != nil {
			return err
		}
		if isListed {
			run.Progress.Notef("carrying over %s, which another job has uploaded but not published", path.Base(e.File))
		} else {
			run.Progress.Notef("not carrying over %s, because the index has the same version or enough newer versions", path.Base(e.File))
		}
	}
	if len(c.ignored) > 0 && !run.request.IsRollback {
		run.Progress.Warnf("ignoring %s of the last signed %v, because %s does not have %s; if no job of yours has failed, the publisher's secret may be stolen (docs/operate/stolen-key.md#a-thiefs-index)",
			words.Count(len(c.ignored), "file"), run.target.Name(), run.request.place(), signindex.AbbreviateList(baseNamesOf(c.ignored)))
	}
	return nil
}

// rollsBack reports whether the run is a rollback that removes e from the index.
func (run *publishRun) rollsBack(e repoindex.Entry) bool {
	return run.request.IsRollback && slices.Contains(run.request.Remove, path.Base(e.File))
}

// renewsSignature reports whether e is an rpm that is signed by a current key, while the
// remote serves the same package without such a signature. A change back to an outdated key
// is never carried over, because a thief could request it.
func (run *publishRun) renewsSignature(e repoindex.Entry) bool {
	current := signindex.ArtifactCertificates(&run.Policy.Policy)
	hasCurrentKey := func(e repoindex.Entry) bool {
		repoPath, err := pkgname.ParseRPMPath(e.File)
		return err == nil && slices.Contains(current, repoPath.Certificate)
	}
	isOutdated := func(served repoindex.Entry) bool { return served.SHA256 == e.SHA256 && !hasCurrentKey(served) }
	return hasCurrentKey(e) && slices.ContainsFunc(run.continuation.served, isOutdated)
}

func baseNamesOf(entries []repoindex.Entry) []string {
	var names []string
	for _, e := range entries {
		names = append(names, path.Base(e.File))
	}
	slices.Sort(names)
	return names
}

// stagePackages moves the new packages of the written index into the local copy of the
// remote, and records all of the index's files for [Site.sendPackages]. It does nothing for
// a directory.
func (run *publishRun) stagePackages() error {
	site := run.request.site
	if !site.isRemote() {
		return nil
	}
	entries, err := run.repo.Packages()
	if err != nil {
		return err
	}
	for _, e := range entries {
		site.listed[e.File] = e
	}
	return run.repo.StoreAdded()
}

// uploadPackages ensures that the remote has the packages of an index before that index is
// signed. Many new rpms are added in several rounds, each with its own index, and
// [Site.UploadPackages] has sent only those of the first round. It does nothing for a
// directory.
func (run *publishRun) uploadPackages(ctx context.Context) error {
	site := run.request.site
	if !site.isRemote() {
		return nil
	}
	_, err := site.sendPackages(ctx)
	return err
}
