package dashboard

import (
	"bytes"
	"context"
	"mime"
	"net/http"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
)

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
