package remote

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// UploadPackages sends the new packages ahead of their index, and returns how many it has
// sent. listed maps the names of the packages in the next indexes to their digests.
//
// A listed package is new if it is in Dir, is not a stand-in (a placeholder for a package
// that was not downloaded), and the copy's [record] does not confirm that the host has this
// content. It is sent with its signature NAME.sig, if there is one, and with its twin (see
// [Address.twinOf]), the second name that a bucket needs for a file with a + in its name.
// If the host is a Git branch, the files go into one commit, which is made again if the
// branch has moved meanwhile.
//
// Nothing is sent if a new package does not have the listed digest. Nor is anything sent if
// another job has meanwhile stored other content under one of these names; the error then
// matches [ErrChanged].
func (c *Copy) UploadPackages(ctx context.Context, listed map[string]attest.Digest) (sent int, err error) {
	if err := c.loadRecord(ctx); err != nil {
		return 0, err
	}
	files := localFiles{}
	for name, digest := range listed {
		if err := c.addIfNew(files, path.Clean(name), digest); err != nil {
			return 0, err
		}
	}
	c.dropUnchanged(files)
	err = c.repeatIfMoved(func() error {
		if err := c.dropStored(ctx, files); err != nil {
			return err
		}
		return c.write(ctx, "Add packages", files, nil)
	})
	if err != nil {
		return 0, err
	}
	for name, f := range files {
		// Count neither twins nor signatures.
		if name == f.name && isPackage(name) {
			sent++
		}
	}
	return sent, nil
}

// addIfNew adds the package name and its twin to files, unless the package is a stand-in or
// is not in Dir. If the package is new, its digest must equal listedDigest, and its
// signature is added too.
func (c *Copy) addIfNew(files localFiles, name string, listedDigest attest.Digest) error {
	if err := checkName(name); err != nil {
		return err
	}
	if c.IsStandIn(name) || !osfile.Exists(c.path(name)) {
		return nil
	}
	// An unchanged package is added too, because a job that has died may have left it
	// without its twin. The caller drops the entries that the host has.
	if err := c.addFile(files, name); err != nil {
		return err
	}
	digest := files[name].digest
	if c.record.confirms(name, digest) {
		return nil
	}
	if digest != listedDigest {
		return fmt.Errorf("refusing to upload %s to %s: it has the SHA-256 %s, but the index lists %s", name, c.address, digest, listedDigest)
	}
	if signature := name + ".sig"; osfile.Exists(c.path(signature)) {
		return c.addFile(files, signature)
	}
	return nil
}

// dropStored deletes from files the entries that the host already has with the same
// content, and records them. It returns [ErrChanged] if another job has uploaded different
// content under one of the names.
func (c *Copy) dropStored(ctx context.Context, files localFiles) error {
	current, err := c.digestsOnHost(ctx, slices.Sorted(maps.Keys(files)))
	if err != nil {
		return err
	}
	stored := localFiles{}
	for name, digest := range current {
		if digest == files[name].digest {
			stored[name] = files[name]
			delete(files, name)
		} else if !c.record.allows(name, digest) {
			return c.adviseDownload(changedf("another job has uploaded a different %s to %s", name, c.address))
		}
	}
	return c.recordStored(ctx, stored)
}
