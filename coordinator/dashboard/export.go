package dashboard

import (
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

const (
	typeLines = "application/jsonl"
	// exportPart is the number of packages that are read at a time. An export uses a
	// database connection only while it reads a part, however slow the client is.
	exportPart = 2000
	// exportMemory is about how many bytes an export holds while it is sent.
	exportMemory = 8 << 20
	// exportFormat is part of the ETag. Change it when the format of the responses changes.
	exportFormat = "4"
)

// noValue is the fillFunc of a route whose writeFunc streams the response itself.
func noValue(*http.Request) (any, error) { return struct{}{}, nil }

// valuesOf converts one part of the packages to the JSON values of an export.
type valuesOf func(ctx context.Context, part []coordinator.PackageView) ([]any, error)

// export streams the package files that match the request's parameters, each as JSON on a
// line of its own.
func (b *Board) export(w http.ResponseWriter, r *http.Request, _ any) error {
	q, err := packageParameters.read(r)
	if err != nil {
		return err
	}
	return b.sendPackages(w, r, q, typeLines, func(ctx context.Context, part []coordinator.PackageView) ([]any, error) {
		packages, err := b.packagesOf(ctx, part)
		all := make([]any, len(packages))
		for i, p := range packages {
			all[i] = p
		}
		return all, err
	})
}

// Verdict is a package in the format reproducible.json, which rebuilding projects share.
type Verdict struct {
	Architecture string `json:"architecture"`
	BuildDate    int64  `json:"build_date"` // Unix time
	Package      string `json:"package"`
	Release      string `json:"release"` // the suite
	Status       string `json:"status"`
	Version      string `json:"version"`
	Insecure     bool   `json:"insecure,omitzero"` // an extension of that format, whose readers ignore unknown members
}

var verdictParameters = parameters{"suite": packageParameters["suite"]}

// reproducible serves /reproducible.json, with a [Verdict] for the newest version of each
// package. It leaves out the packages for which [Board.verdicts] has none.
func (b *Board) reproducible(w http.ResponseWriter, r *http.Request, _ any) error {
	q, err := verdictParameters.read(r)
	if err != nil {
		return err
	}
	return b.sendPackages(w, r, q.with("newest", "true"), response.TypeJSON, b.verdicts)
}

// verdicts returns a [Verdict] for each package in part that is reproducible,
// unreproducible, or fails to build. It skips the others, such as a package with only one
// build.
func (b *Board) verdicts(ctx context.Context, part []coordinator.PackageView) ([]any, error) {
	// Only the packages without a result need their votes, which tell whether the source
	// failed to build.
	var unknown []attest.Digest
	for _, p := range part {
		if p.Result == coordinator.ResultUnknown {
			unknown = append(unknown, p.Release)
		}
	}
	votes, err := b.reader.VotesOf(ctx, unknown)
	if err != nil {
		return nil, err
	}
	comparisons, err := b.compareFiles(ctx, part)
	if err != nil {
		return nil, err
	}
	var all []any
	for i, p := range part {
		v := Verdict{Architecture: p.Architecture, BuildDate: int64(p.Opened), Package: p.Name, Release: p.Suite, Version: p.Version}
		switch {
		case comparisons[i] == pkgstatus.BuiltOnce:
			continue
		case p.Result == coordinator.ResultDiffers, comparisons[i] == pkgstatus.NotReproduced:
			v.Status = "unreproducible"
		case p.Result == coordinator.ResultEqual:
			v.Status = "reproducible"
		case neverBuilt(votes[p.Release]):
			v.Status = "FTBFS" // fails to build from source
		default:
			continue
		}
		if v.Insecure, err = b.marks.insecure(ctx, p.Policy); err != nil {
			return nil, err
		}
		all = append(all, v)
	}
	return all, nil
}

// neverBuilt reports whether at least one build in votes failed, and none produced files.
func neverBuilt(votes []coordinator.VoteView) bool {
	failed := false
	for _, v := range votes {
		if !v.Set.IsZero() {
			return false
		}
		failed = failed || v.View == policy.ViewBuildFailed
	}
	return failed
}

// sendPackages streams all packages that match q, as a JSON array or as JSON lines,
// depending on contentType.
//
// The ETag is made from the number of the newest update (a numbered event, such as a
// change of a release's state), so that an unchanged list need not be read. That number
// is read before the list, so the list is never older than its ETag.
//
// sendPackages returns an error only while the caller can still send an error response. A
// later failure is logged, and aborts the connection.
func (b *Board) sendPackages(w http.ResponseWriter, r *http.Request, q query, contentType string, values valuesOf) error {
	last, err := b.reader.LastUpdate(r.Context())
	if err != nil {
		return err
	}
	tag := fmt.Sprintf(`"%s-%d"`, exportFormat, last)
	h := w.Header()
	h.Set("Content-Type", contentType)
	h.Set("Cache-Control", response.CacheCheck)
	h.Set("Vary", "Accept-Encoding")
	h.Set("ETag", "W/"+tag) // The tag is weak, because both encodings share it.
	if strings.Contains(strings.Join(r.Header.Values("If-None-Match"), ","), tag) {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}

	// Reserve memory and read the first part before writing anything, so that a failure
	// still gets an error status. An error response must not carry the ETag of the list.
	if !b.sending.TryAcquire(exportMemory) {
		h.Del("ETag")
		return errBusy
	}
	defer b.sending.Release(exportMemory)
	first, q, err := b.findPackages(r.Context(), q, coordinator.PackagePosition{}, exportPart)
	if err != nil {
		h.Del("ETag")
		return err
	}
	var out io.Writer = w
	finish := func() error { return nil }
	if response.AcceptsGzip(r.Header.Get("Accept-Encoding")) {
		h.Set("Content-Encoding", "gzip")
		compressor := gzip.NewWriter(w)
		out, finish = compressor, compressor.Close
	}
	if r.Method == http.MethodHead {
		return nil
	}
	err = b.sendParts(w, r, q, first, jsontext.NewEncoder(out), contentType == response.TypeJSON, values)
	if err == nil {
		err = finish()
	}
	if err != nil {
		// The status has already been sent. Abort the connection with an expired deadline,
		// so that the client notices that the list is incomplete.
		b.log.WarnContext(r.Context(), "sending the list of packages failed", slog.String("path", r.URL.Path), slog.Any("reason", err))
		_ = http.NewResponseController(w).SetWriteDeadline(time.Unix(1, 0))
	}
	return nil
}

// sendParts writes part, and then the parts that follow it, to out. If asArray is true, it
// encloses the values in a JSON array.
func (b *Board) sendParts(w http.ResponseWriter, r *http.Request, q query, part []coordinator.PackageView, out *jsontext.Encoder, asArray bool, values valuesOf) error {
	if asArray {
		if err := out.WriteToken(jsontext.BeginArray); err != nil {
			return err
		}
	}
	var sendDuration time.Duration
	for len(part) > 0 {
		all, next, err := b.readPart(r.Context(), q, part, values)
		sendStart := time.Now()
		extendDeadline(w, sendDuration) // extend the write deadline as long as the client keeps reading
		for i := 0; i < len(all) && err == nil; i++ {
			err = json.MarshalEncode(out, all[i])
		}
		if err != nil {
			return err
		}
		sendDuration += time.Since(sendStart)
		part = next
	}
	extendDeadline(w, sendDuration)
	if asArray {
		return out.WriteToken(jsontext.EndArray)
	}
	return nil
}

// readPart returns the JSON values for part, and the next part. It has its own timeout,
// because a whole export may take longer than a request is allowed to.
func (b *Board) readPart(ctx context.Context, q query, part []coordinator.PackageView, values valuesOf) ([]any, []coordinator.PackageView, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTime)
	defer cancel()
	all, err := values(ctx, part)
	if err != nil {
		return nil, nil, err
	}
	last := part[len(part)-1]
	next, _, err := b.findPackages(ctx, q, coordinator.PackagePosition{Name: last.Name, ID: last.ID}, exportPart)
	return all, next, err
}
