package remote

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// Summary counts the files that an upload has sent and deleted. It includes twins, the
// second copies that a bucket keeps of files with a + in their names.
type Summary struct{ Uploaded, Deleted int }

// localFile is a file in the copy's directory whose content the host should have.
type localFile struct {
	name   string // in the directory; it differs from the name on the host for a twin
	digest attest.Digest
}

// localFiles maps names on the host to their content.
type localFiles map[string]localFile

// addFile hashes the directory's file name, and adds it and its twin to files.
func (c *Copy) addFile(files localFiles, name string) error {
	digest, _, err := osfile.Digest(c.path(name))
	if err != nil {
		return err
	}
	for _, stored := range c.address.withTwin(name) {
		files[stored] = localFile{name: name, digest: digest}
	}
	return nil
}

// dropUnchanged deletes from files the entries that the host already has, according to the
// copy's [record] of the host's digests.
func (c *Copy) dropUnchanged(files localFiles) {
	maps.DeleteFunc(files, func(name string, f localFile) bool { return c.record.confirms(name, f.digest) })
}

// Upload makes the host, a bucket or a Git branch, match the copy's directory. It sends the
// files that differ from the copy's [record] of the host, and deletes the recorded files
// that the directory no longer has. It refuses to delete an index. A bucket gets packages
// before the indexes that list them. A branch gets one commit. After a failure, Upload can
// be called again.
//
// A stand-in (the empty file in place of a file that was not downloaded) is never read
// or sent, but deleting it deletes the host's file. A copy from [DownloadIndexes] refuses
// to send a new or changed package, which is the task of [Copy.UploadPackages].
//
// The error matches [ErrChanged] if another job has replaced an index that Upload would
// replace. For a copy of a branch from DownloadIndexes, it also matches after any change to
// an index, or to a package that the copy still has. If only other files of a branch have
// changed, Upload repeats its commit on top of them.
func (c *Copy) Upload(ctx context.Context) (Summary, error) {
	names, err := filesBelow(c.Dir, "")
	if err != nil {
		return Summary{}, err
	}
	// Before the first release, the directory may have an installation page but no index.
	if !slices.ContainsFunc(names, isIndex) && !slices.Contains(names, installPage) {
		return Summary{}, failure.Advise(fmt.Errorf("%s has no signed index", c.Dir), "pass the directory of reprosign publish")
	}
	if err := c.loadRecord(ctx); err != nil {
		return Summary{}, err
	}
	// Add the marker file, which shows that the bucket's files were uploaded with
	// Cache-Control headers.
	if c.lacksMarker() {
		if err := durable.Replace(c.path(markerName), []byte(markerText), fileMode); err != nil {
			return Summary{}, err
		}
		names = append(names, markerName)
	}
	changed, deleted, err := c.compare(names)
	if err != nil {
		return Summary{}, err
	}
	if err := c.checkChange(changed, deleted); err != nil {
		return Summary{}, err
	}
	err = c.repeatIfMoved(func() error {
		if err := c.checkNoConflict(ctx, changed, deleted); err != nil {
			return err
		}
		return c.write(ctx, "Update the package repository", changed, deleted)
	})
	if err != nil {
		return Summary{}, err
	}
	return Summary{Uploaded: len(changed), Deleted: len(deleted)}, nil
}

// compare compares the directory's files, which are listed in names, with the record. It
// returns the files to upload, and the sorted names to delete.
func (c *Copy) compare(names []string) (changed localFiles, deleted []string, _ error) {
	changed = localFiles{}
	for _, name := range names {
		if c.IsStandIn(name) {
			continue
		}
		if err := c.addFile(changed, name); err != nil {
			return nil, nil, err
		}
	}
	c.dropUnchanged(changed)

	gone := maps.Clone(c.record)
	if c.isPartial {
		names = slices.AppendSeq(slices.Clip(names), maps.Keys(c.replacedLists(names)))
	}
	for _, name := range names {
		for _, stored := range c.address.withTwin(name) {
			delete(gone, stored)
		}
	}
	return changed, slices.Sorted(maps.Keys(gone)), nil
}

// checkChange refuses to delete an index, and refuses a package that UploadPackages should have sent.
func (c *Copy) checkChange(changed localFiles, deleted []string) error {
	if lost := matching(deleted, isIndex); len(lost) > 0 {
		return failure.Advise(fmt.Errorf("%s has lost %s", c.Dir, strings.Join(lost, ", ")),
			"download %s into a new directory, and publish there; to give up an index, delete it with rclone first", c.address)
	}
	if !c.isPartial {
		return nil
	}
	for _, f := range changed {
		// An unchanged package is allowed, because its twin may be missing on the host.
		if isPackage(f.name) && !c.record.confirms(f.name, f.digest) {
			return fmt.Errorf("refusing to upload %s to %s, because it was not checked against an index", f.name, c.address)
		}
	}
	return nil
}

// checkNoConflict returns ErrChanged if another job has replaced an index in changed with
// different content or, for a partial copy (one from [DownloadIndexes]), has deleted it. A
// partial copy of a branch gets the stricter [Copy.checkNoBranchConflict] instead.
func (c *Copy) checkNoConflict(ctx context.Context, changed localFiles, deleted []string) error {
	if c.isPartial && c.address.IsBranch() {
		return c.checkNoBranchConflict(ctx, deleted)
	}
	indexes := matching(slices.Sorted(maps.Keys(changed)), isIndex)
	current, err := c.digestsOnHost(ctx, indexes)
	if err != nil {
		return err
	}
	replaced := matching(indexes, func(name string) bool {
		digest, exists := current[name]
		if !exists {
			// Only a partial copy has hostFiles. For it, a deleted index is a conflict: the
			// packages were probably deleted with the index, and the copy cannot bring them
			// back.
			_, existed := c.hostFiles[name]
			return existed
		}
		// Content that this copy has recorded, or is about to upload, is no conflict.
		return !c.record.allows(name, digest) && digest != changed[name].digest
	})
	if len(replaced) > 0 {
		return c.adviseDownload(changedf("another job has replaced %s in %s", strings.Join(replaced, ", "), c.address))
	}
	return nil
}

// checkNoBranchConflict returns ErrChanged if another job has changed any index, or a
// package that the copy keeps.
func (c *Copy) checkNoBranchConflict(ctx context.Context, deleted []string) error {
	current, err := c.host.list(ctx)
	if err != nil {
		return err
	}
	keeps := func(name string) bool {
		_, isDeleted := slices.BinarySearch(deleted, name)
		return c.record.has(name) && !isDeleted
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(current)), maps.Keys(c.hostFiles))
	// The blob IDs differ if the file was added, replaced or deleted since the download.
	names = slices.DeleteFunc(names, func(name string) bool { return current[name] == c.hostFiles[name] })
	slices.Sort(names)
	for _, name := range names {
		if isIndex(name) || isPackage(name) && keeps(name) {
			return changedf("another job has changed %s in %s", name, c.address)
		}
	}
	return nil
}

// write uploads files and removes deleted on the host. It updates the record before and
// after, so that the record is correct even after an interruption. subject is the commit
// message for a branch.
func (c *Copy) write(ctx context.Context, subject string, files localFiles, deleted []string) error {
	if len(files) == 0 && len(deleted) == 0 {
		return nil
	}
	// If the write is interrupted, the host may have the old content of these files, the
	// new content, or none. unknownDigest makes the next run treat them as changed.
	paths := map[string]string{}
	for name, f := range files {
		paths[name] = c.path(f.name)
		c.record.add(name, f.digest)
		c.record.add(name, unknownDigest)
	}
	for _, name := range deleted {
		c.record.add(name, unknownDigest)
	}
	if err := c.saveRecord(); err != nil {
		return err
	}
	if err := c.host.apply(ctx, change{subject: subject, files: paths, deleted: deleted}); err != nil {
		return err
	}
	for _, name := range deleted {
		delete(c.record, name)
		delete(c.hostFiles, name)
		delete(c.standIns, name)
	}
	return c.recordStored(ctx, files)
}

// recordStored records that the host has these files.
func (c *Copy) recordStored(ctx context.Context, files localFiles) error {
	for name, f := range files {
		c.record.set(name, f.digest)
	}
	// Update the blob IDs, so that checkNoBranchConflict does not take this upload for
	// another job's.
	if c.isPartial && c.address.IsBranch() {
		current, err := c.host.list(ctx)
		if err != nil {
			return err
		}
		for name := range files {
			c.hostFiles[name] = current[name]
		}
	}
	return c.saveRecord()
}

// CheckWritable proves the right to write to the host, without changing what clients get. It pushes an empty
// commit to a branch. In a bucket, it creates a hidden file and deletes it again.
func (c *Copy) CheckWritable(ctx context.Context) error {
	return c.repeatIfMoved(func() error { return c.host.probe(ctx) })
}

// ReadBack checks that a bucket has the indexes that the copy has downloaded or uploaded,
// with their signatures and evidence. If one is missing or differs, it assumes that another
// job has written at the same time, and the error matches [ErrChanged]. For a branch it
// returns nil at once, because a push is atomic.
func (c *Copy) ReadBack(ctx context.Context) error {
	if c.address.IsBranch() {
		return nil
	}
	if err := c.loadRecord(ctx); err != nil {
		return err
	}
	names := matching(slices.Sorted(maps.Keys(c.record)), isSigned)
	current, err := c.digestsOnHost(ctx, names)
	if err != nil {
		return err
	}
	for _, name := range names {
		if digest, exists := current[name]; !exists || !c.record.allows(name, digest) {
			return c.adviseDownload(changedf("another job has replaced %s in %s", name, c.address))
		}
	}
	return nil
}

// matching returns the names for which match returns true, in a new slice.
func matching(names []string, match func(name string) bool) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !match(name) })
}
