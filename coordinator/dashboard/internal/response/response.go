// Package response has the responses that the dashboard and rebuilderd's API share.
package response

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Media types.
const (
	TypeHTML   = "text/html; charset=utf-8"
	TypeText   = "text/plain; charset=utf-8"
	TypeJSON   = "application/json"
	TypeBinary = "application/octet-stream"
	TypeEvents = "text/event-stream"
)

// How long an answer may be kept.
const (
	// CacheCheck has the client ask again, by ETag: a release moves on.
	CacheCheck = "no-cache"
	// CacheShort is for the checkpoint, which tlog-tiles wants no older than seconds.
	CacheShort = "public, max-age=3"
	// CacheForever is for what its name fixes.
	CacheForever = "public, max-age=31536000, immutable"
)

// File is the body of a response, with what its headers say.
type File struct {
	Data        []byte
	ContentType string
	Cache       string
	Encoding    string    // Content-Encoding; empty for none
	Varies      bool      // by Accept-Encoding
	ByAccept    bool      // it varies by Accept too
	Name        string    // to save it under; empty to show it
	Modified    time.Time // zero if that is not known
	ETag        string    // of a large file that is sent often; else it is computed
}

// Tag returns the file's ETag. It is of the bytes as sent, so that both encodings
// of one file have their own.
func (f File) Tag() string {
	if f.ETag != "" {
		return f.ETag
	}
	sum := sha256.Sum256(f.Data)
	return `"` + hex.EncodeToString(sum[:16]) + `"`
}

// Compressed returns the file as the client wants it: gzip if it accepts that.
func (f File) Compressed(r *http.Request) (File, error) {
	f.Varies = true
	if !AcceptsGzip(r.Header.Get("Accept-Encoding")) {
		return f, nil
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	if _, err := w.Write(f.Data); err != nil {
		return File{}, err
	}
	if err := w.Close(); err != nil {
		return File{}, err
	}
	f.Data = packed.Bytes()
	f.Encoding = "gzip"
	return f, nil
}

// AcceptsGzip reports whether a client named gzip and did not weigh it zero.
func AcceptsGzip(header string) bool {
	for item := range strings.SplitSeq(header, ",") {
		coding, weight, weighed := strings.Cut(item, ";")
		if !strings.EqualFold(strings.TrimSpace(coding), "gzip") {
			continue
		}
		q, err := strconv.ParseFloat(strings.TrimPrefix(strings.ReplaceAll(weight, " ", ""), "q="), 64)
		return !weighed || err == nil && q > 0
	}
	return false
}
