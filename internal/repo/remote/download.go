package remote

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// Download copies the files of the host at a into dir, which must be missing or empty. It
// leaves out hidden directories and twins, which are the second copies that a bucket keeps
// of files with a + in their names. It stores the [record] (the digests of the host's
// files) in dir, so that another process can [Open] the directory. The caller must close
// the Copy.
func Download(ctx context.Context, a Address, dir string) (*Copy, error) {
	return download(ctx, a, dir, false)
}

// DownloadIndexes is like [Download], but leaves out the files that pile up: the packages, their
// evidence, and the lists and evidence of earlier indexes. Each gets a stand-in, which is an empty
// file. The caller must call [Copy.Fetch] before it reads such a file, or replaces a package.
// Only the returned Copy can upload the directory.
func DownloadIndexes(ctx context.Context, a Address, dir string) (*Copy, error) {
	return download(ctx, a, dir, true)
}

func download(ctx context.Context, a Address, dir string, isPartial bool) (*Copy, error) {
	if err := os.MkdirAll(dir, directoryMode); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	if len(entries) > 0 {
		return nil, failure.Advise(fmt.Errorf("%s is not empty", dir),
			"download into a new directory; if the upload of %s was interrupted, repeat that upload first", dir)
	}
	c, err := newCopy(a, dir)
	if err != nil {
		return nil, err
	}
	c.isPartial = isPartial
	if err := c.fill(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// fill downloads the host's files into the empty directory, and creates the record.
func (c *Copy) fill(ctx context.Context) error {
	files, err := c.host.list(ctx)
	if err != nil {
		return err
	}
	names := slices.Sorted(maps.Keys(files))
	// Without the marker, all files but packages are uploaded again; see recordDownload.
	_, hasMarker := files[markerName]
	var wanted, leftOut []string
	byDigest := map[string][]string{}
	for _, name := range names {
		switch digest := digestIn(name); {
		case c.isPartial && isPackage(name):
			leftOut = append(leftOut, name)
		case c.isPartial && digest != "" && (hasMarker || c.address.IsBranch()):
			byDigest[digest] = append(byDigest[digest], name)
		default:
			wanted = append(wanted, name)
		}
	}
	if err := c.host.get(ctx, wanted, c.Dir); err != nil {
		return err
	}
	if err := c.getReferenced(ctx, matching(wanted, isSigned), byDigest); err != nil {
		return err
	}
	for _, names := range byDigest {
		leftOut = append(leftOut, names...)
	}
	if err := c.recordDownload(); err != nil {
		return err
	}
	if c.isPartial {
		c.hostFiles = files
		if err := c.createStandIns(leftOut); err != nil {
			return err
		}
	}
	// Repository tools must not see the twins, which each upload derives from the other files.
	for twin := range c.address.twinsAmong(names) {
		delete(c.standIns, twin)
		if err := osfile.IgnoreMissing(os.Remove(c.path(twin))); err != nil {
			return err
		}
	}
	return c.saveRecord()
}

// getReferenced downloads the lists and the evidence of the downloaded indexes, and deletes them
// from byDigest, which has the names of the host's files by the digest in these names.
func (c *Copy) getReferenced(ctx context.Context, indexes []string, byDigest map[string][]string) error {
	var names []string
	for _, index := range indexes {
		if strings.HasSuffix(index, ".json") {
			continue
		}
		content, err := userfile.ReadFile(c.path(index), maxListing)
		if osfile.IgnoreMissing(err) != nil {
			return err
		}
		isNotHex := func(r rune) bool { return !unicode.Is(unicode.ASCII_Hex_Digit, r) }
		for _, digest := range append(strings.FieldsFunc(string(content), isNotHex), attest.SHA256(content).String()) {
			names = append(names, byDigest[digest]...)
			delete(byDigest, digest)
		}
	}
	return c.host.get(ctx, names, c.Dir)
}

// recordDownload creates the record from the files in the directory.
func (c *Copy) recordDownload() error {
	digests, err := digestsBelow(c.Dir)
	if err != nil {
		return err
	}
	// A bucket without the marker file was filled by another program, probably without
	// Cache-Control headers. unknownDigest makes the next upload send the files again,
	// except for the admins' web pages.
	resend := c.lacksMarker()
	c.record = record{}
	for name, digest := range digests {
		c.record.set(name, digest)
		if resend && !isPage(name) {
			c.record.add(name, unknownDigest)
		}
	}
	return nil
}

// createStandIns creates and records a stand-in for each of names, and marks the directory
// as partial.
func (c *Copy) createStandIns(names []string) error {
	c.standIns = map[string]bool{}
	for _, name := range names {
		c.standIns[name] = true
		c.record.set(name, unknownDigest)
	}
	return createEmpty(c.Dir, append([]string{partialFile}, names...))
}

// FetchEvidence is like [Copy.Fetch], for all evidence.
func (c *Copy) FetchEvidence(ctx context.Context) error {
	isEvidence := func(name string) bool { return strings.HasSuffix(name, ".json") }
	return c.Fetch(ctx, matching(slices.Collect(maps.Keys(c.standIns)), isEvidence)...)
}

// Fetch replaces the named stand-ins with the real files, in one transfer. It ignores all other names. If the
// host no longer has one of the files, the error matches [ErrChanged].
func (c *Copy) Fetch(ctx context.Context, names ...string) (err error) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	names = slices.DeleteFunc(names, func(name string) bool { return !c.IsStandIn(name) })
	if len(names) == 0 {
		return nil
	}
	// A failed transfer must leave the stand-ins in place, because Upload would delete a missing file.
	tempDir, err := os.MkdirTemp(c.path(stateDirectory), "fetch-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(tempDir)) }()
	if err := c.host.get(ctx, names, tempDir); err != nil {
		return err
	}
	for _, name := range names {
		if err := c.replaceStandIn(name, filepath.Join(tempDir, name)); err != nil {
			return err
		}
	}
	return nil
}

// replaceStandIn moves the file at the path fetched to the place of the stand-in name, and
// records its digest.
func (c *Copy) replaceStandIn(name, fetched string) error {
	digest, _, err := osfile.Digest(fetched)
	if errors.Is(err, os.ErrNotExist) {
		return changedf("another job has deleted %s from %s", name, c.address)
	}
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(c.path(name)), directoryMode); err != nil {
		return err
	}
	if err := os.Rename(fetched, c.path(name)); err != nil {
		return err
	}
	delete(c.standIns, name)
	for _, stored := range c.address.withTwin(name) {
		if c.record.has(stored) {
			c.record.set(stored, digest)
		}
	}
	return nil
}
