package dashboard

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"mime"
	"net/http"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest"
)

// Media types.
const (
	typeHTML   = "text/html; charset=utf-8"
	typeText   = "text/plain; charset=utf-8"
	typeJSON   = "application/json"
	typeBinary = "application/octet-stream"
	typeEvents = "text/event-stream"
)

// How long an answer may be kept.
const (
	// cacheCheck has the client ask again, by ETag: a release moves on.
	cacheCheck = "no-cache"
	// cacheShort is for the checkpoint, which tlog-tiles wants no older than seconds.
	cacheShort = "public, max-age=3"
	// cacheForever is for what its name fixes.
	cacheForever = "public, max-age=31536000, immutable"
)

// file is an answer that is bytes.
type file struct {
	data        []byte
	contentType string
	cache       string
	encoding    string    // Content-Encoding; empty for none
	varies      bool      // by Accept-Encoding
	byAccept    bool      // it varies by Accept too
	name        string    // to save it under; empty to show it
	modified    time.Time // zero if that is not known
	etag        string    // of a large file that is sent often; else it is computed
}

// link is an answer that is another URL of ours.
type link string

// page returns a writer of an HTML page.
func (b *Board) page(name string) write {
	return func(w http.ResponseWriter, r *http.Request, value any) error {
		f, ok := value.(*cachedPage)
		if !ok {
			f = &cachedPage{since: time.Now(), value: value}
		}
		if _, elsewhere := f.value.(link); elsewhere {
			return redirect(w, r, f.value)
		}
		page, err := f.show(func(value any) (file, error) { return b.render(r.Context(), name, value, f.since) })
		if err != nil {
			return err
		}
		return download(w, r, page)
	}
}

func (b *Board) render(ctx context.Context, name string, value any, read time.Time) (file, error) {
	exemptions, err := b.reader.Exemptions(ctx)
	if err != nil {
		return file{}, err
	}
	framed := frame{Page: value, Exempt: len(exemptions), Read: attest.At(read)}
	for _, e := range exemptions {
		if endsSoon(e) {
			framed.EndSoon++
		}
	}
	if _, home := value.(Home); !home { // it lists all findings
		framed.Stopped = stopped(b.findings(ctx))
	}
	if open, ok := value.(livePage); ok {
		framed.Topic = open.topic()
		_, framed.Live = b.updates.newest()
	}
	data, err := b.looks.render(name, framed)
	return file{data: data, contentType: typeHTML, cache: cacheCheck}, err
}

// tag returns the file's ETag. It is of the bytes as sent, so that both encodings
// of one file have their own.
func (f file) tag() string {
	if f.etag != "" {
		return f.etag
	}
	sum := sha256.Sum256(f.data)
	return `"` + hex.EncodeToString(sum[:16]) + `"`
}

// asJSON writes a page's value as JSON.
func asJSON(w http.ResponseWriter, r *http.Request, value any) error {
	f, err := jsonOf(value)
	if err != nil {
		return err
	}
	return download(w, r, f)
}

// jsonOf returns a page's value as a file of JSON, and a file as it is.
func jsonOf(value any) (file, error) {
	if f, ok := value.(file); ok {
		return f, nil
	}
	data, err := marshal(value)
	return file{data: data, contentType: typeJSON, cache: cacheCheck}, err
}

// marshal writes JSON that people can read too.
func marshal(value any) ([]byte, error) {
	data, err := json.Marshal(value, jsontext.WithIndent("  "), json.Deterministic(true))
	return append(data, '\n'), err
}

// download writes a file, or 304 if the client has it.
func download(w http.ResponseWriter, r *http.Request, value any) error {
	f, ok := value.(file)
	if !ok {
		return errFault
	}
	h := w.Header()
	h.Set("Content-Type", f.contentType)
	h.Set("Cache-Control", f.cache)
	h.Set("ETag", f.tag())
	if f.varies {
		h.Set("Vary", "Accept-Encoding")
	}
	if f.byAccept {
		h.Add("Vary", "Accept")
	}
	if f.encoding != "" {
		h.Set("Content-Encoding", f.encoding)
	}
	if f.name != "" {
		h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": f.name}))
	}
	http.ServeContent(w, r, "", f.modified, bytes.NewReader(f.data))
	return nil
}

// redirect sends the client to another page of ours.
func redirect(w http.ResponseWriter, r *http.Request, value any) error {
	to, ok := value.(link)
	if !ok || !strings.HasPrefix(string(to), "/") {
		return errFault
	}
	w.Header().Set("Cache-Control", cacheCheck)
	http.Redirect(w, r, string(to), http.StatusFound) //nolint:gosec // a path that we made
	return nil
}
