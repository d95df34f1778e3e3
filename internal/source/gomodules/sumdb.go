package gomodules

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/sumdb"
	"golang.org/x/mod/sumdb/note"

	"github.com/reprosign/reprosign/internal/base/fetch"
)

// publicKey is the key of sum.golang.org, as the go command has it built in.
const publicKey = "sum.golang.org+033de0ae+Ac4zctda0e5eza+HJyk9SxEdh+s3Ux18htTTAD8OuAn8"

// maxResponse limits one response of a checksum database, in bytes.
const maxResponse = 1 << 20

// database is a Go checksum database, a transparency log of module sums. It is used to
// verify the Go toolchain, which go.sum does not pin.
type database struct {
	name, key string
	url       string // empty if the setting gives none
}

// parseDatabase reads a value of GOSUMDB.
func parseDatabase(setting string) (database, error) {
	// The go command has this alias for the mirror in China too.
	if setting == "sum.golang.google.cn" {
		setting = "sum.golang.org https://sum.golang.google.cn"
	}
	key, url, _ := strings.Cut(strings.TrimSpace(setting), " ")
	if key == "sum.golang.org" {
		key = publicKey
	}
	verifier, err := note.NewVerifier(key)
	if err != nil {
		// go.sum does not pin the toolchain, so with "off" the proxy could choose the compiler.
		return database{}, fmt.Errorf("%w: only a checksum database can verify the Go toolchain, and %q names none", ErrSettings, key)
	}
	return database{name: verifier.Name(), key: key, url: strings.TrimSuffix(strings.TrimSpace(url), "/")}, nil
}

// sumOf returns the sum that the checksum database has for a module's zip file.
func (d Downloader) sumOf(ctx context.Context, m module.Version) (string, error) {
	db, err := parseDatabase(d.SumDB)
	if err != nil {
		return "", err
	}
	// The database is append-only, so the result can be cached forever.
	return d.store().Remember("sum "+db.key+" "+m.String(), func() (string, error) {
		sum, err := d.lookUp(ctx, db, m)
		if err != nil {
			return "", fmt.Errorf("%w: looking up the Go toolchain in %s: %w", ErrDownload, db.name, err)
		}
		return sum, nil
	})
}

// lookUp requests the sum of m's zip file from db, and verifies the response.
func (d Downloader) lookUp(ctx context.Context, db database, m module.Version) (string, error) {
	url, err := d.databaseURL(ctx, db)
	if err != nil {
		return "", err
	}
	var lookupErr error // sumdb.Client does not wrap errors, so keep the original
	read := func(path string) ([]byte, error) {
		data, err := get(ctx, url+path)
		if strings.HasPrefix(path, "/lookup/") { // requested once; tiles are read concurrently
			lookupErr = err
		}
		return data, err
	}
	lines, err := sumdb.NewClient(lookup{key: db.key, read: read}).Lookup(m.Path, m.Version)
	if err != nil {
		if lookupErr != nil {
			return "", lookupErr
		}
		return "", err
	}
	for f := range Sums([]byte(strings.Join(lines, "\n"))) {
		if f.Zip && f.Module == m {
			return f.Sum, nil
		}
	}
	return "", errors.New("the answer has no sum")
}

// databaseURL returns the URL of db: the URL in the setting, or else that of the first
// proxy that serves the database. If every proxy responds "not found", it returns the
// database's own URL. If no proxy serves it and one fails in another way, it returns an
// error.
func (d Downloader) databaseURL(ctx context.Context, db database) (string, error) {
	if db.url != "" {
		return db.url, nil
	}
	var failed error
	for _, proxy := range d.proxies() {
		url := proxy + "/sumdb/" + db.name
		_, err := get(ctx, url+"/supported")
		if err == nil {
			return url, nil
		}
		if !errors.Is(err, fetch.ErrNotFound) {
			failed = errors.Join(failed, err)
		}
	}
	return "https://" + db.name, failed
}

func get(ctx context.Context, url string) (data []byte, err error) {
	err = client.Get(ctx, []string{url}, maxResponse, func(_ string, body io.Reader) error {
		data, err = io.ReadAll(body)
		return err
	})
	return data, err
}

// lookup implements [sumdb.ClientOps] for a single lookup, without storing any state. The
// client verifies the database's signature, and the proof that its log contains the record.
type lookup struct {
	key  string
	read func(path string) ([]byte, error)
}

func (l lookup) ReadRemote(path string) ([]byte, error) { return l.read(path) }

func (l lookup) ReadConfig(file string) ([]byte, error) {
	if file == "key" {
		return []byte(l.key), nil
	}
	return nil, nil // no earlier state of the log
}

func (lookup) WriteConfig(string, []byte, []byte) error { return nil }
func (lookup) ReadCache(string) ([]byte, error)         { return nil, fs.ErrNotExist }
func (lookup) WriteCache(string, []byte)                {}
func (lookup) Log(string)                               {}
func (lookup) SecurityError(string)                     {} // the lookup fails too
