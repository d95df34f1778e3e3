package main

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/url"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/monitor"
)

// maxExport bounds the export of a dashboard, in bytes. All packages of Debian, in one
// version, have 25 MB.
const maxExport = 1 << 30

// exportedPackage is a package in the export of a dashboard, which has more members.
type exportedPackage struct {
	Name         string        `json:"name"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	Kind         string        `json:"kind"`
	Suite        string        `json:"suite"`
	Result       string        `json:"result"`
	State        string        `json:"state"`
	Release      attest.Digest `json:"release"`
	Newest       bool          `json:"newest"`
}

// status says in a word what is known of the package.
func (e exportedPackage) status() string {
	switch {
	case e.Result == "differs":
		return knownDiffers
	case e.Result != "equal":
		return knownNotRebuilt
	case e.State == "signed":
		return knownSigned
	case e.State == "withdrawn":
		return knownWithdrawn
	}
	return knownDecided
}

// exportReader reads an export, compressed or not.
type exportReader struct {
	from string
	text io.Reader
}

// openExport opens the file that was named, or asks the dashboard.
func (a *app) openExport(ctx context.Context, f installedFlags) (*exportReader, error) {
	if f.export != "" {
		data, err := config.ReadFile(f.export, maxExport)
		if err != nil {
			return nil, err
		}
		return newExportReader(f.export, data)
	}
	if a.settings.Dashboard == "" {
		return nil, failure.Usagef("no setting dashboard; give --dashboard URL, or --export FILE with the answer of /api/v1/export")
	}
	source, err := monitor.Open(a.settings.Dashboard)
	if err != nil {
		return nil, failure.New(failure.Usage, fmt.Errorf("setting dashboard: %w", err))
	}
	data, err := source.Get(ctx, "api/v1/export?"+url.Values{"suite": {f.suite}}.Encode(), maxExport)
	switch {
	case errors.Is(err, monitor.ErrMissing):
		return nil, failure.Advise(err, "is %s the URL of a dashboard? Those of earlier versions export no packages", source)
	case errors.Is(err, monitor.ErrUnreachable):
		return nil, failure.Advise(err, "if your connection is slow, download /api/v1/export with another program, and give the file with --export")
	case err != nil:
		return nil, err
	}
	return newExportReader(source.String(), data)
}

func newExportReader(from string, data []byte) (*exportReader, error) {
	text := bufio.NewReader(bytes.NewReader(data))
	if bytes.HasPrefix(data, []byte{0x1f, 0x8b}) {
		unpacked, err := gzip.NewReader(text)
		if err != nil {
			return nil, fmt.Errorf("unpacking %s: %w", from, err)
		}
		text = bufio.NewReader(unpacked)
	}
	const mark = "\ufeff" // some programs put it before a text
	if begin, _ := text.Peek(len(mark)); string(begin) == mark {
		_, _ = text.Discard(len(mark))
	}
	return &exportReader{from, text}, nil
}

// packages returns all packages of the export.
func (r *exportReader) packages() iter.Seq2[exportedPackage, error] {
	return func(yield func(exportedPackage, error) bool) {
		for in, n := jsontext.NewDecoder(r.text), 1; ; n++ {
			var e exportedPackage
			err := json.UnmarshalDecode(in, &e)
			if errors.Is(err, io.EOF) {
				return
			}
			if err == nil && (e.Name == "" || e.Result == "") {
				err = errors.New("it has no name or no result")
			}
			if err != nil {
				err = fmt.Errorf("%s: package %d is not one of a dashboard's export: %w", r.from, n, err)
			}
			if !yield(e, err) || err != nil {
				return
			}
		}
	}
}
