package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// writeIndex applies the changes of a run (one [Publication] for one index), and writes the
// next index. It returns the path of that index, or "" if no new index is needed. For
// pacman it also updates the signature files of the packages.
func (run *publishRun) writeIndex(ctx context.Context) (string, error) {
	if err := run.changeListing(); err != nil {
		return "", err
	}
	if run.request.Restore {
		if err := run.restoreFiles(ctx); err != nil {
			return "", err
		}
	}
	run.warnOfMissingFiles()
	// On a remote, download the packages that Write must read.
	if err := run.request.site.fetch(ctx, run.repo.NeededByWrite()); err != nil {
		return "", err
	}
	if run.needsSignature(run.repo.Current()) {
		run.repo.Renew() // Force a new index, even with the same packages.
	}
	date, err := run.nextDate(ctx)
	if err != nil {
		return "", err
	}
	path, err := run.repo.Write(date, run.target.Index.Validity.Duration())
	if err != nil || !run.format.HasSignatureFiles() {
		return path, err
	}
	// The signature files are updated even if no new index was needed.
	x, err := signindex.Read(cmp.Or(path, run.repo.Current()))
	if err != nil {
		return "", err
	}
	return path, signindex.UpdatePackageSignatures(ctx, run.Client, x, run.repo.Path)
}

func (run *publishRun) warnOfMissingFiles() {
	p := run.request
	// In the local copy of a remote (a bucket or a Git branch), packages are empty
	// stand-ins until they are downloaded. They are not missing.
	missing := slices.DeleteFunc(run.repo.Missing(), p.site.isStandIn)
	if len(missing) == 0 {
		return
	}
	run.Progress.Warnf("the index lists %s that %s does not contain, or contains with a different size: %s. Clients cannot install such a file; "+
		"get it back from the server with `%s`, or take it out with --remove",
		words.Count(len(missing), "file"), p.place(), signindex.AbbreviateList(missing), restoreCommand(run.Client, Publication{Dir: p.Dir, Remote: p.Remote, Name: p.Name}))
}

// changeListing adds and removes the packages that the publication names, in that order,
// and then drops old versions. A rollback exchanges exactly the files that it names. If
// several files clash with the repository ([repodir.ErrClash]), the error names them
// all.
func (run *publishRun) changeListing() error {
	if run.request.IsRollback {
		return run.repo.Exchange(run.request.Remove, run.request.Add)
	}
	var clashes []error
	var tooOld []string
	for _, file := range run.request.Add {
		// On a remote, skip a downgrade, so that the job of an old tag displaces nothing. A
		// user who also removes files may want the downgrade.
		if run.request.site.isRemote() && len(run.request.Remove) == 0 && run.repo.IsDowngrade(file) {
			tooOld = append(tooOld, filepath.Base(file))
			continue
		}
		err := run.repo.Add(file)
		if errors.Is(err, repodir.ErrClash) {
			clashes = append(clashes, err)
		} else if err != nil {
			return errors.Join(append(clashes, err)...)
		}
	}
	if clashes != nil {
		return errors.Join(clashes...)
	}
	for _, d := range run.repo.Downgrades() {
		run.Progress.Warnf("%s has a lower version than %s, which it replaces; the signer accepts that only if the admins have allowed the rollback", d.Lower, d.Higher)
	}
	for _, file := range run.request.Remove {
		err := run.repo.Remove(file)
		// A restarted command may have removed the file already.
		mayBeGone := run.request.site.isRemote() && run.request.site.isRepeat
		if err != nil && !mayBeGone {
			return err
		}
	}
	if err := run.dropOldVersions(tooOld); err != nil {
		return err
	}
	if err := run.checkOverlaps(); err != nil {
		return err
	}
	return run.checkLookalikes()
}

// checkLookalikes refuses a new file that replaces another file of the same version, unless
// the user has passed --yes.
func (run *publishRun) checkLookalikes() error {
	lookalikes := run.repo.Lookalikes()
	if len(lookalikes) == 0 || run.request.AcceptsLosses {
		return nil
	}
	err := publisher.Refusedf("%s would replace %s, which has the same version but other content, so machines that have that version may never get it",
		lookalikes[0].New, lookalikes[0].Old)
	return failure.Advise(err, "build it with a higher version; to replace the file anyway, run `%s`", publishCommand(run.Client, run.request, "--yes"))
}

// dropOldVersions drops the versions that the index does not keep, and reports the added
// files that are among them. tooOld names further files that were skipped before they were
// added.
//
// It fails for a file whose users would get neither that file nor a higher version of its
// major version. Any other file gets a warning, because a job may be repeated, or may pass
// all its packages every time. In a directory, it also fails if all added files are too old,
// except after the first round (see [publishRun.splitIntoRounds]).
func (run *publishRun) dropOldVersions(tooOld []string) error {
	notListed := append(tooOld, run.repo.DropOldVersions()...)
	if len(notListed) == 0 {
		return nil
	}
	var unreachable []string
	for _, f := range run.inspected {
		if !run.repo.Covers(f) {
			unreachable = append(unreachable, filepath.Base(f.Path))
		}
	}
	if len(unreachable) > 0 {
		err := failure.Usagef("the index keeps only the newest version of each package, so it does not list %s; "+
			"users of that major version would get nothing, so nothing was published", signindex.AbbreviateList(unreachable))
		if !run.format.ManyVersions {
			return failure.Advise(err, "to offer an older version with pacman, give its package a name of its own")
		}
		p := run.request
		p.Keep = keepOnRemote
		return failure.Advise(err, "to list older versions too, run `%s`", publishCommand(run.Client, p))
	}
	// run.inspected feeds the warning that clients stay on a higher version. These files
	// need no second warning.
	run.inspected = slices.DeleteFunc(run.inspected, func(f repodir.PackageFile) bool { return slices.Contains(notListed, filepath.Base(f.Path)) })
	err := failure.Usagef("the index keeps the newest %s of each package, so it does not list %s", words.Count(run.repo.VersionsKept(), "version"), signindex.AbbreviateList(notListed))
	if len(notListed) < len(run.request.Add) || run.request.isLaterRound || run.request.site.isRemote() {
		run.Progress.Warnf("%v", err)
		return nil
	}
	return failure.Advise(err, "to list older versions, pass a higher --keep, or --keep all")
}

// checkOverlaps examines the packages that are listed both for one architecture and for all
// architectures, if one of the two files is new. It returns an error if both files have the
// same version, because a user could not choose between them. Otherwise, if the index keeps
// one version, it sends a note that explains why two versions are listed.
func (run *publishRun) checkOverlaps() error {
	var clashes []error
	for _, o := range run.repo.Overlaps() {
		if o.IsSameVersion {
			err := failure.Advise(failure.Usagef("%s and %s have the same version, and %s machines would be offered both", o.ForOne, o.ForAll, o.Architecture),
				"build the new file with a higher version; or, to take the package away from the other architectures, pass --remove %s", words.Shell(o.ForAll))
			clashes = append(clashes, err)
			continue
		}
		if run.repo.VersionsKept() == 1 {
			run.Progress.Notef("%s is listed for %s, and %s for architectures without a higher version; --remove takes a file out", o.ForOne, o.Architecture, o.ForAll)
		}
	}
	return errors.Join(clashes...)
}

// needsSignature reports whether the published index at path must be signed again, because
// its signature or evidence is missing or outdated. For pacman it also checks the files
// database.
func (run *publishRun) needsSignature(path string) bool {
	paths := []string{path}
	if run.format.FilesDatabase {
		dir, name, _ := signindex.SplitName(path, signindex.PackagesKind)
		paths = append(paths, dir+name+signindex.FilesKind)
	}
	return slices.ContainsFunc(paths, func(path string) bool {
		if !osfile.Exists(run.format.Signatures[0].Path(path)) {
			return true
		}
		bundle, request, err := signindex.ReadEvidence(run.format.EvidencePath(path))
		if err != nil {
			return true
		}
		// After an interrupted upload, a copy can have the evidence of another index.
		same, err := signindex.FileMatches(path, bus.RepositoryFile{SHA256: request.File.SHA256, Size: request.File.Size})
		if err != nil || !same || signindex.NameOf(request) != run.target.Name() {
			return true
		}
		// After two uploads at the same time, a bucket can have the signature of another index.
		if run.request.site.isRemote() && !hasSignaturesOf(bundle, path) {
			return true
		}
		return signindex.WhyOutdated(run.Client, bundle, run.target.Name(), run.format) != ""
	})
}

// hasSignaturesOf reports whether the signature files beside the index at path are those of its evidence.
func hasSignaturesOf(bundle *evidence.IndexBundle, path string) bool {
	x, err := signindex.Read(path)
	if err != nil {
		return false
	}
	files, err := x.SignatureFiles(bundle, []string{path})
	if err != nil {
		return false
	}
	differs := func(f durable.File) bool {
		same, _ := signindex.FileMatches(f.Path, publisher.RepositoryFile(f.Data))
		return !same
	}
	return !slices.ContainsFunc(files, differs)
}

// nextDate returns the date for the next index, which must be later than that of the
// published index. If that date is more than maxAhead in the future, it waits until clients
// would accept it. For pacman, whose clients do not compare dates, it returns the current
// time instead of waiting more than a second.
func (run *publishRun) nextDate(ctx context.Context) (time.Time, error) {
	date := run.repo.NextDate(time.Now())
	switch wait := time.Until(date) - maxAhead; {
	case wait <= time.Second: // normally no wait; a short one if indexes come faster than one per second
		return date, retry.Sleep(ctx, wait)
	case run.format.Undated: // an earlier index was dated ahead, or this machine's clock is behind
		return time.Now().Truncate(time.Second), nil
	}
	return date, run.Poll(ctx, func() (string, error) {
		if time.Until(date) <= maxAhead {
			return "", nil
		}
		return fmt.Sprintf("the next index must have the Date %v or later, which is in the future; check this machine's clock", attest.At(date)), nil
	})
}
