package dashboard

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

const (
	// downloadMemory is the memory that is reserved for sending a stored file, in bytes. A
	// download holds one piece at a time.
	downloadMemory = 2 << 20
	// downloadTime is the timeout of one download. A client can resume with a range
	// request.
	downloadTime = time.Hour
)

var errFileWithdrawn = &problem{http.StatusGone, "Withdrawn", "This file or its release was withdrawn, so it cannot be downloaded."}

// buildFile streams a file that a rebuilder has uploaded from its build of a release, so
// that people can examine why builds differ. The file's bytes come from one rebuilder, and
// nobody has signed them.
func (b *Board) buildFile(w http.ResponseWriter, r *http.Request, _ any) error {
	v, err := b.disclosedRelease(r)
	if err != nil {
		return err
	}
	sum, err := digestIn(r, "sha256")
	if err != nil {
		return err
	}
	if !b.sending.TryAcquire(downloadMemory) {
		return errBusy
	}
	defer b.sending.Release(downloadMemory)
	// A download may take longer than the request's timeout. If the client disconnects, the
	// next write fails.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), downloadTime)
	defer cancel()
	f, content, err := b.reader.OpenBuildFile(ctx, v.Release, sum)
	if err != nil {
		return err
	}
	h := w.Header()
	// Descriptions of the build environment stay readable after a withdrawal; built files
	// do not.
	if f.Kind == bus.FileBuildInfo || f.Kind == bus.FilePackages {
		h.Set("Content-Type", response.TypeText)
	} else {
		if err := b.checkNotWithdrawn(r.Context(), v, sum); err != nil {
			return err
		}
		h.Set("Content-Type", response.TypeBinary)
		h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": "unsigned-" + sum.Short() + "-" + artifactname.Short(f.Name)}))
	}
	h.Set("Content-Security-Policy", contentPolicy+"; sandbox")
	h.Set("X-Robots-Tag", "noindex")
	h.Set("Cache-Control", response.CacheCheck) // it can be withdrawn
	h.Set("ETag", `"`+sum.String()+`"`)
	if strings.Contains(r.Header.Get("Range"), ",") {
		r.Header.Del("Range") // each of many ranges would cost a query
	}
	http.ServeContent(w, r, "", time.Time{}, io.NewSectionReader(deadlineReader{content, w}, 0, f.Size))
	return nil
}

// deadlineReader extends the write deadline of w before each read, so that a slow client
// can continue as long as it makes progress.
type deadlineReader struct {
	content io.ReaderAt
	w       http.ResponseWriter
}

// ReadAt implements io.ReaderAt.
func (r deadlineReader) ReadAt(data []byte, offset int64) (int, error) {
	extendDeadline(r.w, 0)
	return r.content.ReadAt(data, offset)
}

// checkNotWithdrawn returns errFileWithdrawn if the release v or the file with the digest
// sum is withdrawn.
func (b *Board) checkNotWithdrawn(ctx context.Context, v *coordinator.View, sum attest.Digest) error {
	if v.State == bus.StateWithdrawn {
		return errFileWithdrawn
	}
	withdrawal, err := b.withdrawalOf(ctx, sum)
	if withdrawal != nil {
		return errFileWithdrawn
	}
	return err
}

// environmentPage holds the contents of the page that lists the packages of a build environment.
type environmentPage struct {
	Summary

	Packages []installedPackage
	Text     string // URL of the list as it is stored
}

// installedPackage is a package of a build environment.
type installedPackage struct{ Name, Version, Architecture, Archive string }

// environment loads the page that lists the packages of a release's build environment.
func (b *Board) environment(r *http.Request) (any, error) {
	v, err := b.disclosedRelease(r)
	if err != nil {
		return nil, err
	}
	found, err := b.differencesOf(r.Context(), v)
	if err != nil {
		return nil, err
	}
	if found == nil || found.Packages == nil {
		return nil, errNotFound
	}
	f, content, err := b.reader.OpenBuildFile(r.Context(), v.Release, found.Packages.SHA256)
	if err != nil {
		return nil, err
	}
	page := environmentPage{Summary: summarize(v), Text: fmt.Sprintf("/releases/%v/files/%v", v.Release, f.SHA256)}
	lines := bufio.NewScanner(io.NewSectionReader(content, 0, f.Size))
	for len(page.Packages) < buildenv.MaxPackages && lines.Scan() {
		// A line has up to four fields, in the order of installedPackage. Empty lines are
		// skipped.
		var fields [4]string
		if copy(fields[:], strings.Fields(attest.CleanReason(lines.Text()))) > 0 {
			page.Packages = append(page.Packages, installedPackage{fields[0], fields[1], fields[2], fields[3]})
		}
	}
	return page, lines.Err()
}
