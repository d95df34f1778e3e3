// Package response defines the response body and header values that the dashboard and
// package rebuilderd share.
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

// Values of the Cache-Control header.
const (
	// CacheCheck makes the client revalidate with the ETag, for data that can change.
	CacheCheck = "no-cache"
	// CacheShort is for the checkpoint, which C2SP tlog-tiles allows to be cached for only
	// seconds.
	CacheShort = "public, max-age=3"
	// CacheForever is for content that never changes under its URL.
	CacheForever = "public, max-age=31536000, immutable"
)

// File is the body of a response, with the values of its headers.
type File struct {
	Data        []byte
	ContentType string
	Cache       string
	Encoding    string    // Content-Encoding; empty for none
	Varies      bool      // the response varies by Accept-Encoding
	Name        string    // the file name of a download; empty to show the content inline
	Modified    time.Time // zero if that is not known
	ETag        string    // precomputed for a large file that is sent often; if empty, Tag computes it
}

// Tag returns f.ETag if it is set, and otherwise a hash of the bytes as they are sent, so
// that the two encodings of a file have different tags.
func (f File) Tag() string {
	if f.ETag != "" {
		return f.ETag
	}
	sum := sha256.Sum256(f.Data)
	return `"` + hex.EncodeToString(sum[:16]) + `"`
}

// Compressed returns f compressed with gzip if r accepts that, and otherwise uncompressed.
// It sets Varies in both cases.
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

// AcceptsGzip reports whether header, the value of Accept-Encoding, permits gzip. The first
// gzip item decides: it must have no parameter, or a weight above zero such as "q=0.5". The
// wildcard * is ignored.
func AcceptsGzip(header string) bool {
	for item := range strings.SplitSeq(header, ",") {
		coding, weight, hasWeight := strings.Cut(item, ";")
		if !strings.EqualFold(strings.TrimSpace(coding), "gzip") {
			continue
		}
		q, err := strconv.ParseFloat(strings.TrimPrefix(strings.ReplaceAll(weight, " ", ""), "q="), 64)
		return !hasWeight || err == nil && q > 0
	}
	return false
}
