package witness

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strconv"

	"github.com/reprosign/reprosign/attest/translog"
)

// Handler returns the handler for C2SP tlog-witness. It serves POST /add-checkpoint, and
// for monitors GET /<lower-case hex SHA-256 of the origin>/checkpoint, which returns the
// log's last cosigned checkpoint. Both are public: the log's signature is the only
// authentication. The caller's HTTP server must set timeouts.
func (w *Witness) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /add-checkpoint", w.serveAdd)
	mux.HandleFunc("GET /{log}/checkpoint", w.serveNewest)
	return mux
}

// statuses maps the refusals of [Witness.AddCheckpoint] to HTTP statuses.
var statuses = []struct {
	refusal error
	status  int
}{
	{ErrMalformed, http.StatusBadRequest},
	{ErrUnsigned, http.StatusForbidden},
	{ErrUnknownLog, http.StatusNotFound},
	{ErrConflict, http.StatusConflict},
	{ErrInconsistent, http.StatusUnprocessableEntity},
	{ErrClock, http.StatusServiceUnavailable},
}

func (w *Witness) serveAdd(rw http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(rw, r.Body, translog.MaxAddCheckpoint))
	if err != nil {
		status := http.StatusBadRequest
		var tooLong *http.MaxBytesError
		if errors.As(err, &tooLong) {
			status = http.StatusRequestEntityTooLarge
		}
		w.refuse(rw, r, status, err)
		return
	}
	line, err := w.AddCheckpoint(body)
	if err == nil {
		w.metrics.requests.WithLabelValues(strconv.Itoa(http.StatusOK)).Inc()
		rw.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = rw.Write(line)
		return
	}
	for _, s := range statuses {
		if errors.Is(err, s.refusal) {
			w.refuse(rw, r, s.status, err)
			return
		}
	}
	w.log.ErrorContext(r.Context(), "cosigning a checkpoint failed", slog.Any("reason", err))
	w.refuse(rw, r, http.StatusInternalServerError, errors.New("internal error of the witness"))
}

// refuse writes an error response with status. The body is the text of reason, or for a
// [Conflict] the size of the last cosigned checkpoint.
func (w *Witness) refuse(rw http.ResponseWriter, r *http.Request, status int, reason error) {
	w.metrics.requests.WithLabelValues(strconv.Itoa(status)).Inc()
	w.log.DebugContext(r.Context(), "request refused", slog.Int("status", status), slog.Any("reason", reason))
	text, kind := reason.Error()+"\n", "text/plain; charset=utf-8"
	var conflict Conflict
	if errors.As(reason, &conflict) {
		text, kind = strconv.FormatInt(conflict.Size, 10)+"\n", "text/x.tlog.size"
	}
	rw.Header().Set("Content-Type", kind)
	rw.Header().Set("X-Content-Type-Options", "nosniff")
	rw.WriteHeader(status)
	_, _ = rw.Write([]byte(text))
}

func (w *Witness) serveNewest(rw http.ResponseWriter, r *http.Request) {
	note, err := w.newest(r.PathValue("log"))
	if err != nil {
		w.log.ErrorContext(r.Context(), "reading the last checkpoint failed", slog.Any("reason", err))
		http.Error(rw, "internal error of the witness", http.StatusInternalServerError)
		return
	}
	if note == nil {
		http.Error(rw, "no checkpoint of this log was cosigned", http.StatusNotFound)
		return
	}
	rw.Header().Set("Content-Type", "text/plain; charset=utf-8")
	rw.Header().Set("Cache-Control", "no-cache")
	_, _ = rw.Write(note)
}
