package installed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/format/decompress"
	"github.com/reprosign/reprosign/internal/format/savedtext"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
	"github.com/reprosign/reprosign/monitor"
)

// Export is a dashboard's response to /api/v1/export: one JSON object for each package,
// with its rebuild result. It may be compressed with gzip.
type Export struct {
	From string // file or URL, for errors
	Data []byte
	// Dashboard is the URL of the dashboard, for links. It may be empty.
	Dashboard string
	// Approved are the files that were approved instead of rebuilt, newest first. They come
	// from a separate request, so Approved is empty if the export was read from a file.
	Approved []query.ApprovedFile
}

// LoadExport reads an export from file. If file is "", it downloads the export and the list
// of approved files from the URL dashboard instead. The download covers suite, or all
// suites if that is "". If packages has a single item, only the packages of that name are
// downloaded.
func LoadExport(ctx context.Context, file, dashboard, suite string, packages []Package) (Export, error) {
	if file != "" {
		data, err := userfile.ReadFile(file, query.MaxExport)
		return Export{From: file, Data: data, Dashboard: dashboard}, err
	}
	if dashboard == "" {
		return Export{}, failure.Usagef("setting dashboard is missing; pass --dashboard URL, or --export FILE with the response of /api/v1/export")
	}
	d, err := query.OpenDashboard(dashboard)
	if err != nil {
		return Export{}, err
	}
	name := ""
	if len(packages) == 1 {
		name = packages[0].Name
	}
	data, err := d.Export(ctx, suite, name)
	if errors.Is(err, monitor.ErrUnreachable) {
		err = failure.Advise(err, "check the URL and that the dashboard is running; on a slow connection, download /api/v1/export with another program, and pass the file with --export")
	}
	if err != nil {
		return Export{}, err
	}
	approved, err := d.ApprovedFiles(ctx, suite)
	return Export{d.String(), data, dashboard, approved}, err
}

// page returns the dashboard URL of a release or an approval, or "" if the dashboard or id
// is unknown.
func (x Export) page(kind string, id attest.Digest) string {
	base, err := url.Parse(x.Dashboard)
	if err != nil || base.Host == "" || id.IsZero() {
		return ""
	}
	base.User = nil
	return base.JoinPath(kind, id.String()).String()
}

// exportEntry holds the fields of an export's package entry that this package uses.
type exportEntry struct {
	Name         string `json:"name"`
	Version      string `json:"version"`
	Architecture string `json:"architecture"`
	Kind         string `json:"kind"`
	Suite        string `json:"suite"`
	// "equal" if the builds agree, "differs" if they do not
	Result string `json:"result"`
	// the state of the release
	State   bus.State     `json:"state"`
	Release attest.Digest `json:"release"`
	// the newest version in its suite and architecture
	Newest   bool `json:"newest"`
	Insecure bool `json:"insecure"`

	Comparison pkgstatus.Comparison `json:"comparison"`
}

func (e exportEntry) status() Status {
	switch {
	case e.Result == "differs":
		return Differs
	case e.Result != "equal":
		return NotRebuilt
	case e.State == bus.StateSigned:
		return Signed
	case e.State == bus.StateWithdrawn:
		return Withdrawn
	case e.State == bus.StateStolen:
		return Stolen
	}
	return Decided
}

// comparison returns e.Comparison if it is a known value and the package is signed or
// decided, and otherwise "".
func (e exportEntry) comparison() pkgstatus.Comparison {
	inForce := e.status() == Signed || e.status() == Decided
	if !inForce || !slices.Contains(comparisons, e.Comparison) {
		return ""
	}
	return e.Comparison
}

// each calls visit with all packages of the export.
func (x Export) each(visit func(exportEntry)) error {
	text, err := x.text()
	if err != nil {
		return err
	}
	for in, n := jsontext.NewDecoder(text), 1; ; n++ {
		var e exportEntry
		err := json.UnmarshalDecode(in, &e)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && (e.Name == "" || e.Result == "") {
			err = errors.New("it has no name or no result")
		}
		if err != nil {
			return fmt.Errorf("%s is not a dashboard's export: package %d: %w", x.From, n, savedtext.PlainJSONError(err))
		}
		visit(e)
	}
}

// text returns the export uncompressed, and without a byte order mark.
func (x Export) text() (io.Reader, error) {
	var text io.Reader = bytes.NewReader(x.Data)
	// These two bytes are gzip's magic number.
	if bytes.HasPrefix(x.Data, []byte{0x1f, 0x8b}) {
		unpacked, err := decompress.Gzip(text)
		if err != nil {
			return nil, fmt.Errorf("unpacking %s: %w", x.From, err)
		}
		text = decompress.Limit(unpacked, query.MaxExport)
	}
	return savedtext.NewReader(text), nil
}
