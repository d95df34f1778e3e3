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

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// A copy keeps its state in a hidden directory, so that another process can upload it. The
// state is the host's address and the [record], which has the digests of the host's files.
const (
	stateDirectory = ".reprosign-upload"
	recordFile     = stateDirectory + "/record"
	addressFile    = stateDirectory + "/remote"
	// partialFile replaces the other two files in a partial copy, which has empty files
	// (stand-ins) in place of packages and others. No other process may upload such a copy.
	partialFile = stateDirectory + "/partial"
)

// Copy is a local directory with the files of a package repository from a host, which is a
// bucket or a Git branch. It is not safe for concurrent use.
type Copy struct {
	// Dir is the absolute path of the directory.
	Dir string

	address Address
	host    host
	work    string // the temporary directory that Close deletes
	record  record // nil in a copy from Open, until loadRecord has run

	// The other fields are set only by DownloadIndexes.
	isPartial bool
	// standIns holds the names of the files that are only empty files here. The record
	// has unknownDigest for them, and for their twins: the second copies that a bucket
	// keeps of files with a + in their names.
	standIns  map[string]bool
	hostFiles listing // the host's files at the download, to detect other jobs' changes
}

// newCopy returns a Copy without a record. The caller must close it.
func newCopy(a Address, dir string) (*Copy, error) {
	// rclone would take a relative path with a colon for a remote.
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	temp, err := filepath.Abs(os.TempDir())
	if err != nil {
		return nil, err
	}
	work, err := os.MkdirTemp(temp, "reprosign-remote-")
	if err != nil {
		return nil, err
	}
	c := &Copy{Dir: dir, address: a, work: work}
	c.host, err = newHost(a, work)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Open returns the Copy in the existing directory dir, without contacting the host. [Copy.Upload] requires
// that the directory comes from [Download] or from an earlier upload to a, or that the host is empty.
// The caller must close the Copy.
func Open(a Address, dir string) (*Copy, error) {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return nil, failure.Advise(fmt.Errorf("there is no directory %s", dir), "pass the directory of reprosign publish")
	}
	c, err := newCopy(a, dir)
	if err != nil {
		return nil, err
	}
	if osfile.Exists(c.path(partialFile)) {
		err := c.adviseDownload(fmt.Errorf("%s has only stand-ins for its packages", dir))
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Close deletes the working files, such as the clone of a branch. It does not delete Dir.
func (c *Copy) Close() error { return os.RemoveAll(c.work) }

// Packages returns the sorted names of the package files in the record, without their
// twins. Names are slash-separated paths relative to Dir. The result reflects the download
// and this copy's uploads. For a copy from [Open], it is empty until the record has been
// loaded.
func (c *Copy) Packages() []string {
	twins := c.address.twinsAmong(slices.Collect(maps.Keys(c.record)))
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.record)), func(name string) bool { return !isPackage(name) || twins[name] })
}

// IsStandIn reports whether name is a file that [DownloadIndexes] has left out, and that
// [Copy.Fetch] has not fetched. A package stays a stand-in whatever the caller writes to it.
// Any other file is no longer one when the caller replaces or deletes it.
func (c *Copy) IsStandIn(name string) bool {
	if !c.standIns[name] || isPackage(name) {
		return c.standIns[name]
	}
	info, err := os.Stat(c.path(name))
	return err == nil && info.Size() == 0
}

// path returns the local path of the file name.
func (c *Copy) path(name string) string { return filepath.Join(c.Dir, name) }

// lacksMarker reports whether c is the copy of a bucket, and does not have the file
// [markerName], which shows that the bucket's files were uploaded with Cache-Control
// headers. A branch has no such headers, and needs no marker.
func (c *Copy) lacksMarker() bool { return !c.address.IsBranch() && !osfile.Exists(c.path(markerName)) }

// loadRecord sets c.record for a copy from [Open], unless it is already set. It fails if
// the directory was not downloaded from this host. An empty host accepts any directory.
func (c *Copy) loadRecord(ctx context.Context) error {
	if c.record != nil {
		return nil
	}
	files, err := c.host.list(ctx)
	if err != nil {
		return err
	}
	if len(files) == 0 {
		c.record = record{}
		return nil
	}
	origin, err := osfile.ReadSmall(c.path(addressFile))
	if osfile.IgnoreMissing(err) != nil {
		return err
	}
	if strings.TrimRight(string(origin), "/\n") != c.address.text {
		return failure.Advise(fmt.Errorf("%s was not downloaded from %s, which is not empty", c.Dir, c.address),
			"check both names; or download %s into a new directory, and publish there", c.address)
	}
	c.record, err = readRecord(c.path(recordFile))
	return c.adviseDownload(err)
}

// saveRecord stores the record and the address in the directory, unless the copy is
// partial.
func (c *Copy) saveRecord() error {
	if c.isPartial {
		return nil
	}
	if err := os.MkdirAll(c.path(stateDirectory), directoryMode); err != nil {
		return err
	}
	return durable.ReplaceAll(
		durable.File{Path: c.path(recordFile), Data: c.record.marshal(), Mode: fileMode},
		durable.File{Path: c.path(addressFile), Data: []byte(c.address.text + "\n"), Mode: fileMode},
	)
}

// adviseDownload adds the advice to start again with a new copy. It returns nil for nil. A partial copy
// gets no advice, because its directory is not the user's.
func (c *Copy) adviseDownload(err error) error {
	if c.isPartial {
		return err
	}
	return failure.Advise(err, "download %s into a new directory, and publish there", c.address)
}

// digestsOnHost downloads the named files, and returns their digests. The result omits the files that the host lacks.
func (c *Copy) digestsOnHost(ctx context.Context, names []string) (map[string]attest.Digest, error) {
	dir, err := os.MkdirTemp(c.work, "current-")
	if err != nil {
		return nil, err
	}
	if err := c.host.get(ctx, names, dir); err != nil {
		return nil, err
	}
	return digestsBelow(dir)
}
