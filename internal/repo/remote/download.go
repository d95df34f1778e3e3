package remote

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// Download copies the files of the host at a into dir, which must be missing or empty. It
// leaves out hidden directories and twins, which are the second copies that a bucket keeps
// of files with a + in their names. It stores the [record] (the digests of the host's
// files) in dir, so that another process can [Open] the directory. The caller must close
// the Copy.
func Download(ctx context.Context, a Address, dir string) (*Copy, error) {
	return download(ctx, a, dir, everything)
}

// DownloadIndexes is like [Download], but leaves out the files that pile up. The lists of earlier
// indexes are missing in dir, and stay on the host while their index's directory records them.
// Packages and evidence get a stand-in, which is an empty file, so the caller must call
// [Copy.Fetch] before it reads such a file, or replaces a package. Only the returned Copy can
// upload the directory.
func DownloadIndexes(ctx context.Context, a Address, dir string) (*Copy, error) {
	return download(ctx, a, dir, withStandIns)
}

// DownloadPages is like [DownloadIndexes], for a caller that changes only web pages. It gets no
// lists, packages or evidence, not even as stand-ins, and an upload leaves them alone.
func DownloadPages(ctx context.Context, a Address, dir string) (*Copy, error) {
	return download(ctx, a, dir, forPages)
}

// extent says how much of a host is downloaded.
type extent int

const (
	everything extent = iota
	withStandIns
	forPages
)

func download(ctx context.Context, a Address, dir string, e extent) (*Copy, error) {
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
	c.isPartial = e != everything
	if err := c.fill(ctx, e); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// fill downloads the host's files into the empty directory, and creates the record.
func (c *Copy) fill(ctx context.Context, e extent) error {
	files, err := c.host.list(ctx)
	if err != nil {
		return err
	}
	names := slices.Sorted(maps.Keys(files))
	leftOut, err := c.getNeeded(ctx, names, e)
	if err != nil {
		return err
	}
	if err := c.recordDownload(); err != nil {
		return err
	}
	if c.isPartial {
		c.hostFiles = files
		if err := c.recordLeftOut(leftOut); err != nil {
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

// getNeeded downloads those of the host's files that the copy needs, and returns the
// others that it must know of.
func (c *Copy) getNeeded(ctx context.Context, names []string, e extent) (leftOut []string, _ error) {
	// A bucket without the marker gets its other files again; see recordDownload.
	resends := !c.address.IsBranch() && !slices.Contains(names, markerName)
	var first, byDigest []string
	for _, name := range names {
		switch {
		case c.isPartial && isPackage(name):
			leftOut = append(leftOut, name)
		case c.isPartial && !resends && digestIn(name) != "":
			byDigest = append(byDigest, name)
		default:
			first = append(first, name)
		}
	}
	if err := c.host.get(ctx, first, c.Dir); err != nil || e == forPages {
		return nil, err
	}

	// During an upload to a bucket, a list is recorded as replaced while the served index still has it.
	isServed := c.digestsOfIndexes(first)
	isReplaced := c.replacedLists(first)
	var second []string
	for _, name := range byDigest {
		if (isReplaced[name] || isEvidence(name)) && !isServed[digestIn(name)] {
			leftOut = append(leftOut, name)
		} else {
			second = append(second, name)
		}
	}
	return leftOut, c.host.get(ctx, second, c.Dir)
}

// digestsOfIndexes returns the digests of the indexes among names, which are files of the
// directory, and the digests of their lists, all in hex.
func (c *Copy) digestsOfIndexes(names []string) map[string]bool {
	digests := map[string]bool{}
	for _, name := range matching(names, isSigned) {
		if digest, _, err := osfile.Digest(c.path(name)); err == nil {
			digests[digest.String()] = true
		}
		if base := path.Base(name); base != "Release" && base != "repomd.xml" {
			continue
		}
		content, _ := os.ReadFile(c.path(name)) // Opening the index reports the error.
		isSeparator := func(r rune) bool { return !unicode.Is(unicode.ASCII_Hex_Digit, r) }
		for word := range strings.FieldsFuncSeq(string(content), isSeparator) {
			digests[word] = true
		}
	}
	return digests
}

// replacedLists returns the names of the lists that are kept for clients of earlier indexes,
// according to the records among names, which are files of the directory.
func (c *Copy) replacedLists(names []string) map[string]bool {
	lists := map[string]bool{}
	for _, name := range names {
		if dir, base := path.Split(name); base == repodir.ReplacedLists {
			for list := range repodir.ReadReplacedLists(c.path(dir)) {
				lists[dir+list] = true
			}
		}
	}
	return lists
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

// recordLeftOut records that the host has names, creates the stand-ins among them, and marks the
// directory as partial.
func (c *Copy) recordLeftOut(names []string) error {
	c.standIns = map[string]bool{}
	empty := []string{partialFile}
	for _, name := range names {
		c.record.set(name, unknownDigest)
		if isPackage(name) || isEvidence(name) {
			c.standIns[name] = true
			empty = append(empty, name)
		}
	}
	return createEmpty(c.Dir, empty)
}

// FetchEvidence is like [Copy.Fetch], for all evidence.
func (c *Copy) FetchEvidence(ctx context.Context) error {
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
