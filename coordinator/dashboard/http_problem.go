package dashboard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/rebuilderd"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
)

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
