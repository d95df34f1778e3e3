package dashboard

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/rebuilderd"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
)

const (
	// maxFilter bounds the value of each query parameter, in bytes. Valid names of packages
	// and suites are shorter.
	maxFilter = 256
	// maxLimit limits the items in one response.
	maxLimit = 200
	// maxNamed is how many unknown parameters an error message lists at most.
	maxNamed = 5
)

// parameters maps the query parameters that a route accepts to their descriptions for the
// OpenAPI document.
type parameters map[string]string

// and returns the union of known and more.
func (known parameters) and(more parameters) parameters {
	all := maps.Clone(known)
	maps.Copy(all, more)
	return all
}

// query holds the query parameters of a request, each with one value that is trimmed of
// white space.
type query map[string]string

// read validates and returns the query parameters of r. On a route of kindJSON an unknown
// parameter is an error, so that a program does not mistake an unfiltered response for a
// filtered one. Other routes ignore unknown parameters, because other sites often add some
// to links.
func (known parameters) read(r *http.Request) (query, error) {
	q := query{}
	var unknown []string
	for name, values := range r.URL.Query() {
		if len(values) > 1 || len(values[0]) > maxFilter || strings.ContainsRune(values[0], 0) {
			return nil, badRequest("Pass each filter only once, with at most %d bytes.", maxFilter)
		}
		if _, ok := known[name]; ok {
			q[name] = strings.TrimSpace(values[0])
		} else {
			unknown = append(unknown, fmt.Sprintf("%.40q", name))
		}
	}
	if len(unknown) > 0 && kindOf(r.URL.Path) == kindJSON {
		slices.Sort(unknown)
		return nil, badRequest("Unknown parameter %s. Valid parameters: %s.",
			strings.Join(unknown[:min(len(unknown), maxNamed)], ", "), strings.Join(slices.Sorted(maps.Keys(known)), ", "))
	}
	return q, nil
}

// encode returns q as a query string that begins with "?". It omits empty values.
func (q query) encode() string {
	values := url.Values{}
	for name, value := range q {
		if value != "" {
			values.Set(name, value)
		}
	}
	return "?" + values.Encode()
}

// with returns a copy of q in which name has value.
func (q query) with(name, value string) query {
	changed := maps.Clone(q)
	if changed == nil {
		changed = query{}
	}
	changed[name] = value
	return changed
}

// lower returns a copy of q with the values of the named parameters in lower case, and
// whether that changed any.
func (q query) lower(names ...string) (lowered query, changed bool) {
	lowered = maps.Clone(q)
	for _, name := range names {
		if low := strings.ToLower(q[name]); low != q[name] {
			lowered[name], changed = low, true
		}
	}
	return lowered, changed
}

// flag reads a parameter that is true or false.
func (q query) flag(name string) (bool, error) {
	switch strings.ToLower(q[name]) {
	case "true", "1", "yes":
		return true, nil
	case "", "false", "0", "no":
		return false, nil
	}
	return false, badRequest("The parameter %s must be true or false.", name)
}

// limit returns the parameter "limit", or pageSize if it is absent.
func (q query) limit() (int, error) {
	if q["limit"] == "" {
		return pageSize, nil
	}
	n, err := strconv.Atoi(q["limit"])
	if err != nil || n < 1 || n > maxLimit {
		return 0, badRequest("The parameter limit must be a whole number from 1 to %d.", maxLimit)
	}
	return n, nil
}

// parseTime parses the named parameter as an RFC 3339 time or as a date (UTC). For a date
// it returns the start of that day or, if endOfDay is true, of the next day. An absent
// parameter gives 0.
func (q query) parseTime(name string, endOfDay bool) (attest.Time, error) {
	if q[name] == "" {
		return 0, nil
	}
	parsed, err := time.Parse(time.DateOnly, q[name])
	if endOfDay {
		parsed = parsed.AddDate(0, 0, 1)
	}
	if err != nil {
		// An unescaped + in the zone offset arrives as a space.
		parsed, err = time.Parse(time.RFC3339, strings.ToUpper(strings.ReplaceAll(q[name], " ", "+")))
	}
	at := attest.At(parsed)
	// MarshalText fails for a time outside the range that attest.Time supports.
	if _, rangeErr := at.MarshalText(); err != nil || rangeErr != nil || at.IsZero() {
		return 0, badRequest("The parameter %s must be a day such as 2027-03-01, or a time such as 2027-03-01T12:00:00Z.", name)
	}
	return at, nil
}

// link is a value that a [fillFunc] returns to redirect the client to another path of the
// dashboard.
type link string

// page returns a writeFunc that renders its value with the named template, or redirects if
// the value is a [link]. If the value is a *cachedPage, an earlier rendering is reused.
func (b *Board) page(name string) writeFunc {
	return func(w http.ResponseWriter, r *http.Request, value any) error {
		cached, ok := value.(*cachedPage)
		if !ok {
			cached = &cachedPage{since: time.Now(), value: value}
		}
		if _, isLink := cached.value.(link); isLink {
			return redirect(w, r, cached.value)
		}
		page, err := cached.show(func(value any) (response.File, error) { return b.render(r.Context(), name, value, cached.since) })
		if err != nil {
			return err
		}
		return download(w, r, page)
	}
}

// render renders the named page for value, together with the data that all pages show.
// readAt is the time at which value was loaded.
func (b *Board) render(ctx context.Context, name string, value any, readAt time.Time) (response.File, error) {
	exemptions, err := b.reader.Exemptions(ctx)
	if err != nil {
		return response.File{}, err
	}
	framed := frame{Page: value, InstallPage: b.installPage(), Exempt: len(exemptions), Read: attest.At(readAt)}
	for _, e := range exemptions {
		if endsSoon(e) {
			framed.EndSoon++
		}
	}
	byName, err := b.reader.NameExemptions(ctx)
	if err != nil {
		return response.File{}, err
	}
	for _, x := range byName {
		framed.ExemptNames += len(x.Packages)
	}
	if _, home := value.(Home); !home { // the home page lists all findings itself
		framed.Stopped = stoppedNotices(b.findings(ctx))
	}
	if live, ok := value.(livePage); ok {
		framed.Topic = live.topic()
		_, framed.Live = b.updates.newest()
	}
	b.markPage(ctx, &framed)
	data, err := b.templates.render(name, framed)
	return response.File{Data: data, ContentType: response.TypeHTML, Cache: response.CacheCheck}, err
}

// asJSON writes a page's value as JSON.
func asJSON(w http.ResponseWriter, r *http.Request, value any) error {
	f, err := jsonOf(value)
	if err != nil {
		return err
	}
	return download(w, r, f)
}

// jsonOf encodes value as a JSON file. A value that already is a file is returned
// unchanged.
func jsonOf(value any) (response.File, error) {
	if f, ok := value.(response.File); ok {
		return f, nil
	}
	data, err := marshal(value)
	return response.File{Data: data, ContentType: response.TypeJSON, Cache: response.CacheCheck}, err
}

// marshal encodes value as indented, deterministic JSON with a final newline.
func marshal(value any) ([]byte, error) {
	data, err := json.Marshal(value, jsontext.WithIndent("  "), json.Deterministic(true))
	return append(data, '\n'), err
}

// download writes value, which must be a [response.File]. It handles conditional and range
// requests.
func download(w http.ResponseWriter, r *http.Request, value any) error {
	f, ok := value.(response.File)
	if !ok {
		return errInternal
	}
	h := w.Header()
	h.Set("Content-Type", f.ContentType)
	h.Set("Cache-Control", f.Cache)
	h.Set("ETag", f.Tag())
	if f.Varies {
		h.Set("Vary", "Accept-Encoding")
	}
	if f.Encoding != "" {
		h.Set("Content-Encoding", f.Encoding)
	}
	if f.Name != "" {
		h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": f.Name}))
	}
	http.ServeContent(w, r, "", f.Modified, bytes.NewReader(f.Data))
	return nil
}

// redirect redirects the client to value, which must be a [link].
func redirect(w http.ResponseWriter, r *http.Request, value any) error {
	to, ok := value.(link)
	if !ok || !strings.HasPrefix(string(to), "/") {
		return errInternal
	}
	w.Header().Set("Cache-Control", response.CacheCheck)
	http.Redirect(w, r, string(to), http.StatusFound) //nolint:gosec // a path that we made
	return nil
}

// problem is an error that is sent to the client as it is. Text is meant for people, and
// must not reveal internal details.
type problem struct {
	Status int    `json:"status"`
	Title  string `json:"title"`
	Text   string `json:"message"`
}

// problemJSON is a problem as JSON.
type problemJSON struct {
	Error *problem `json:"error"`
}

// Error implements error.
func (p *problem) Error() string { return p.Title + ": " + p.Text }

var (
	errNoPage = &problem{http.StatusNotFound, "No such page", "There is nothing at this address. Releases are listed at /releases."}
	// errNotFound is used both for data that does not exist and for data that is not public
	// yet, so that clients cannot tell the two cases apart.
	errNotFound = &problem{
		http.StatusNotFound, "Not found",
		"There is no such release, file or log entry, or it is not public yet: digests are public once a release is decided and in the log.",
	}
	errMethod         = &problem{http.StatusMethodNotAllowed, "Read-only", "This service accepts only GET and HEAD. Requests and votes are sent over the message bus."}
	errDatabaseDown   = &problem{http.StatusServiceUnavailable, "Temporarily unavailable", "The database is unavailable. Try again in a few seconds. If this continues, the operators find the cause with reprosign doctor."}
	errTooManyStreams = &problem{http.StatusServiceUnavailable, "Too many clients", "Too many clients follow updates at the moment. Try again in a minute, or reload the page from time to time."}
	errBusy           = &problem{http.StatusServiceUnavailable, "Too many clients", "Too many clients download large files at the moment. Try again in a minute."}
	errOutdated       = &problem{
		http.StatusServiceUnavailable, "Dashboard too old",
		"This dashboard cannot read the newest policy, which has a newer format. No data is lost; its operators have to install the same version as the coordinators.",
	}
	// errClientGone is for the metrics, because no client is left to read it. Proxies use
	// the status 499 in the same way.
	errClientGone = &problem{499, "Request canceled", "The client closed the connection."}
	errInternal   = &problem{http.StatusInternalServerError, "Internal error", "This page could not be created. The reason is in the log of the dashboard."}
)

func badRequest(format string, args ...any) error {
	return &problem{http.StatusBadRequest, "Invalid request", fmt.Sprintf(format, args...)}
}

// problemOf returns the problem that a client gets for err. An unexpected error becomes
// errInternal.
func problemOf(err error) *problem {
	if p, ok := errors.AsType[*problem](err); ok {
		return p
	}
	// These errors come from the dashboard's imitation of the API of rebuilderd, another
	// rebuild service.
	if text, ok := errors.AsType[rebuilderd.RequestError](err); ok {
		return problemOf(badRequest("%s", text))
	}
	switch {
	case errors.Is(err, rebuilderd.ErrNotFound): // the same message as rebuilderd sends
		return &problem{http.StatusNotFound, "Not found", "Not found"}
	case errors.Is(err, coordinator.ErrNotFound):
		return errNotFound
	case errors.Is(err, context.Canceled):
		return errClientGone
	case errors.Is(err, coordinator.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return errDatabaseDown
	}
	return errInternal
}

// fail sends the error response for err, in the format of the request's path. The cause of
// a server error is only logged.
func (b *Board) fail(w http.ResponseWriter, r *http.Request, err error) {
	p := problemOf(err)
	if p.Status >= http.StatusInternalServerError && r.Context().Err() == nil {
		b.log.ErrorContext(r.Context(), "request failed", slog.String("path", r.URL.Path), slog.Int("status", p.Status), slog.Any("reason", err))
	}
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	switch p {
	case errDatabaseDown:
		h.Set("Retry-After", "5")
	case errTooManyStreams, errBusy:
		h.Set("Retry-After", "60")
	}
	var body []byte
	switch kindOf(r.URL.Path) {
	case kindJSON:
		h.Set("Content-Type", response.TypeJSON)
		body, err = marshal(problemJSON{p})
	case kindPlain:
		h.Set("Content-Type", response.TypeText)
		body, err = []byte(p.Text+"\n"), nil
	case kindPage:
		h.Set("Content-Type", response.TypeHTML)
		body, err = b.templates.render("problem", frame{Page: p}) // without the common data, because the database may be down
	}
	if err != nil {
		b.log.ErrorContext(r.Context(), "rendering an error page failed", slog.String("path", r.URL.Path), slog.Any("reason", err))
	}
	w.WriteHeader(p.Status)
	writeBody(w, r, body)
}

// writeBody writes body, unless r is a HEAD request.
func writeBody(w http.ResponseWriter, r *http.Request, body []byte) {
	if r.Method != http.MethodHead {
		_, _ = w.Write(body) // an error means that the client has gone
	}
}

// These are the values of Content-Security-Policy. contentPolicy allows only style sheets,
// images and form submissions, all from the same origin. pagePolicy also allows the script
// that keeps a page up to date.
const (
	contentPolicy = "default-src 'none'; style-src 'self'; img-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
	pagePolicy    = contentPolicy + "; script-src 'self'; connect-src 'self'"
)

// setSecurityHeaders sets the security headers of a response for path.
// Strict-Transport-Security is left to the proxy that terminates TLS.
func setSecurityHeaders(h http.Header, path string) {
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Permissions-Policy", "camera=(), geolocation=(), microphone=()")
	if kindOf(path) == kindPage {
		h.Set("Content-Security-Policy", pagePolicy)
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		return
	}
	// The data is public and the same for everybody, so any origin may read it, such as a
	// verifier in a browser.
	h.Set("Access-Control-Allow-Origin", "*")
	h.Set("Cross-Origin-Resource-Policy", "cross-origin")
}

// kind is the format of a URL's responses, including its errors.
type kind int

const (
	kindPage kind = iota
	kindJSON
	kindPlain // plain text, for programs that check only the status code
)

func kindOf(path string) kind {
	switch {
	case strings.HasPrefix(path, rebuilderd.V0), path == "/events", path == "/checkpoint", strings.HasPrefix(path, "/tile/"), strings.HasPrefix(path, "/body/"):
		return kindPlain
	case strings.HasPrefix(path, "/api/"), path == "/reproducible.json":
		return kindJSON
	}
	return kindPage
}
