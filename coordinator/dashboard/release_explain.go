package dashboard

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/outsidetag"
	"github.com/reprosign/reprosign/internal/release/reason"
)

// Differences holds the contents of the page that says why the builds of a release differ.
type Differences struct {
	Schema       string        `json:"schema"`
	Release      attest.Digest `json:"release"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	State        bus.State     `json:"state"`
	Reason       string        `json:"reason"`
	Git          *evidence.Git `json:"git,omitzero"`
	Insecure     bool          `json:"insecure"` // its policy is marked as insecure
	Diagnosis    bus.Diagnosis `json:"diagnosis,omitzero"`
	NextStep     string        `json:"nextStep,omitzero"` // advice for a release that ended unsigned or rests on a stolen key

	Outside *outsidetag.Outside `json:"outsideTag,omitzero"` // the build's inputs besides the files of its Git tag

	bus.Differences
}

// ViewOf returns b.View with the type that templates need.
func (Differences) ViewOf(b bus.BuildOf) policy.View { return policy.View(b.View) }

// Rows returns the rows of d.Environment whose Differs field equals differ.
func (d Differences) Rows(differ bool) []bus.EnvironmentRow {
	var rows []bus.EnvironmentRow
	for _, r := range d.Environment {
		if r.Differs == differ {
			rows = append(rows, r)
		}
	}
	return rows
}

// Environments is a table of build environments, with one column for each of Builds.
type Environments struct {
	Builds []bus.BuildOf
	Rows   []bus.EnvironmentRow
}

// Table returns rows in the form in which the page shows them.
func (d Differences) Table(rows []bus.EnvironmentRow) Environments {
	return Environments{d.Builds, rows}
}

// differingFile is a file that differs, with the operator names under which the page shows
// its rebuilders.
type differingFile struct {
	bus.DifferingFile

	Operators reason.Operators
}

// filesByOperator pairs each of files with the operators of the rebuilders in builds.
func filesByOperator(files []bus.DifferingFile, builds []bus.BuildOf) []differingFile {
	operators := reason.OperatorsOf(builds)
	shown := make([]differingFile, len(files))
	for i, f := range files {
		shown[i] = differingFile{f, operators}
	}
	return shown
}

// disclosedRelease returns the release in the path of r, or errNotFound if its embargo is
// not over.
func (b *Board) disclosedRelease(r *http.Request) (*coordinator.View, error) {
	id, err := digestIn(r, "id")
	if err != nil {
		return nil, err
	}
	v, err := b.reader.View(r.Context(), id)
	if err == nil && !v.Disclosed {
		return nil, errNotFound
	}
	return v, err
}

// differencesOf returns how the builds of v differ, with links to the files that can be
// downloaded.
func (b *Board) differencesOf(ctx context.Context, v *coordinator.View) (*bus.Differences, error) {
	found, err := coordinator.DifferencesOf(ctx, b.reader, v.Release)
	if err != nil {
		return nil, err
	}
	// Offer no download of a withdrawn file.
	for _, f := range found.Files {
		for i := range f.Versions {
			version := &f.Versions[i]
			if !version.Stored {
				continue
			}
			if err := b.checkNotWithdrawn(ctx, v, version.SHA256); errors.Is(err, errFileWithdrawn) {
				version.Stored = false
			} else if err != nil {
				return nil, err
			}
		}
	}
	found.Link(v.Release)
	return found, nil
}

// differences loads the page that says why the builds of a release differ.
func (b *Board) differences(r *http.Request) (any, error) {
	v, err := b.disclosedRelease(r)
	if err != nil {
		return nil, err
	}
	found, err := b.differencesOf(r.Context(), v)
	if err != nil {
		return nil, err
	}
	if found == nil {
		return nil, errNoPage
	}
	insecure, err := b.marks.insecure(r.Context(), v.Policy)
	if err != nil {
		return nil, err
	}
	request, err := b.requestOf(r.Context(), v)
	if err != nil {
		return nil, err
	}
	git, err := b.gitOf(r.Context(), v)
	if err != nil {
		return nil, err
	}
	return Differences{
		Schema: "reprosign.differences.v1", Release: v.Release, Suite: v.Suite, Source: v.Source, Version: v.Version, Architecture: v.Architecture,
		State: v.State, Reason: v.Reason, Git: git, Insecure: insecure, NextStep: nextStep(v, git != nil, found), Differences: *found,
		Diagnosis: v.Diagnosis, Outside: outsidetag.Of(request.Recipe),
	}, nil
}

// buildLog serves the stored end of a build log unchanged, so that it matches the digest in
// the rebuilder's signed statement.
func (b *Board) buildLog(r *http.Request) (any, error) {
	id, err := digestIn(r, "id")
	if err != nil {
		return nil, err
	}
	text, err := b.reader.BuildLog(r.Context(), id, r.PathValue("rebuilder"))
	return response.File{Data: text, ContentType: response.TypeText, Cache: response.CacheCheck}, err
}

// comparison serves the text of a comparison.
func (b *Board) comparison(r *http.Request) (any, error) {
	id, err := digestIn(r, "id")
	if err != nil {
		return nil, err
	}
	number, err := strconv.ParseInt(r.PathValue("number"), 10, 32)
	if err != nil {
		return nil, errNoPage
	}
	text, err := b.reader.Comparison(r.Context(), id, int(number))
	return response.File{Data: text, ContentType: response.TypeText, Cache: response.CacheCheck}, err
}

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
