package gomodules

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/source/download"
)

var (
	// ErrDownload means that no proxy gave the expected file, or that a lookup in the
	// checksum database failed.
	ErrDownload = download.ErrFailed
	// ErrTooLarge means that the dependencies exceed [MaxBytes].
	ErrTooLarge = fmt.Errorf("the Go modules are larger than %d GiB together; run go mod tidy, or vendor the packages that the build uses", MaxBytes>>30)
	// ErrSettings means that the settings name no proxy or no checksum database.
	ErrSettings = errors.New("invalid settings for Go")
)

// MissingError means that all proxies lack a module or toolchain that the source pins, or
// that a proxy served a module with another checksum and none served the right one.
// Probably the source is wrong, but a proxy may also lag or lie. It wraps [ErrDownload].
type MissingError struct {
	// Remedy tells a publisher what is missing and what to do. It names no proxy, so it may be published.
	Remedy string

	err error
}

// Error implements error.
func (e *MissingError) Error() string { return e.err.Error() + "; " + e.Remedy }

// Unwrap returns the error of the download.
func (e *MissingError) Unwrap() error { return e.err }

// client may open file URLs, which is safe because its URLs come from the operator's
// settings, not from the source.
var client = fetch.Client{OpenFile: os.Open}

// Downloader downloads toolchains and modules. It is safe for concurrent use.
type Downloader struct {
	// Proxy is a value of GOPROXY. Version control systems are never used: "direct", like
	// "off", just ends the list.
	Proxy string
	// SumDB is a value of GOSUMDB. If it is "off", no toolchain can be downloaded.
	SumDB string
	// Dir is the cache directory, which is created if necessary. Empty disables caching.
	Dir string
	// Downloading is called before a module's zip file is downloaded, from several
	// goroutines. It may be nil.
	Downloading func(module string)
}

// Stored is a file that was downloaded and verified.
type Stored struct {
	File

	SHA256 attest.Digest
	Size   int64 // in bytes
}

// Download unpacks toolchain, such as go1.27.5, for Linux on this machine's architecture
// into the new directory goroot. It writes the dependencies of m into proxyDir, which can
// then serve as GOPROXY. It returns the files that it used. If toolchain is empty, only the
// dependencies are downloaded. An error that wraps none of this package's errors is a local
// failure or a cancellation.
//
// If [Downloader.KeepToolchain] has cached the toolchain, Download verifies and uses that
// directory instead of unpacking the toolchain again.
func (d Downloader) Download(ctx context.Context, m *Module, toolchain, goroot, proxyDir string) ([]Stored, error) {
	return d.download(ctx, m, toolchain, goroot, proxyDir, MaxBytes)
}

func (d Downloader) download(ctx context.Context, m *Module, toolchain, goroot, proxyDir string, limit int64) ([]Stored, error) {
	if len(d.proxies()) == 0 {
		return nil, fmt.Errorf("%w: Go toolchains and modules are downloaded from a module proxy, and none is named", ErrSettings)
	}
	stored := make([]Stored, len(m.dependencies))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(download.Parallel)
	if toolchain != "" {
		stored = append(stored, Stored{})
		g.Go(func() (err error) {
			stored[len(stored)-1], err = d.installToolchain(ctx, toolchain, goroot, proxyDir)
			return err
		})
	}
	var total atomic.Int64
	for i, f := range m.dependencies {
		g.Go(func() (err error) {
			if stored[i], err = d.saveDependency(ctx, f, proxyDir); err != nil {
				return err
			}
			if total.Add(stored[i].Size) > limit {
				return fmt.Errorf("%s: %w", f.location(), ErrTooLarge)
			}
			return nil
		})
	}
	if err := errors.Join(g.Wait(), d.store().Close()); err != nil {
		return nil, err
	}
	return stored, nil
}

// proxies returns the URLs in d.Proxy. Unlike the go command, it treats "," like "|": every
// file is verified, so it is safe to try the next proxy after any error.
func (d Downloader) proxies() []string {
	var urls []string
	for url := range strings.FieldsFuncSeq(d.Proxy, func(r rune) bool { return r == ',' || r == '|' || r == ' ' }) {
		if url == "off" || url == "direct" {
			break
		}
		if !strings.Contains(url, "://") {
			url = "https://" + url
		}
		urls = append(urls, strings.TrimSuffix(url, "/"))
	}
	return urls
}

// saveDependency writes f into proxyDir, in the layout of a module proxy.
func (d Downloader) saveDependency(ctx context.Context, f File, proxyDir string) (Stored, error) {
	path := filepath.Join(proxyDir, f.Name())
	stored, err := d.save(ctx, f, path)
	switch {
	case fetch.All(err, fetch.ErrNotFound):
		return Stored{}, &MissingError{fmt.Sprintf("%s: the module proxy does not have %.120s: if it is private, run go mod vendor and commit the directory vendor", f.location(), f.Module), err}
	case errors.Is(err, fetch.ErrMismatch):
		return Stored{}, &MissingError{fmt.Sprintf("%s: the module proxy's %.120s has a different sum: find out whether its tag was moved, and fix that line", f.location(), f.Module), err}
	// Return any other error as it is. A zip file is complete now.
	case err != nil || f.Zip:
		return stored, err
	}
	// go mod download requires an .info file. No checksum covers the proxy's, so it is
	// generated here.
	info := fmt.Appendf(nil, `{"Version":%q}`, f.Module.Version)
	return stored, os.WriteFile(strings.TrimSuffix(path, ".mod")+".info", info, 0o600)
}

func (d Downloader) store() download.Store { return download.Store{Dir: d.Dir, Client: client} }

// save writes a verified file to path, from the cache or else from a proxy.
func (d Downloader) save(ctx context.Context, f File, path string) (Stored, error) {
	locate := func(context.Context) ([]string, error) {
		if d.Downloading != nil && f.Zip {
			d.Downloading(f.Module.String())
		}
		return fetch.URLs(d.proxies(), f.Name()), nil
	}
	saved, err := d.store().Save(ctx, download.File{
		Name: "Go module " + f.Module.String(), Key: f.Name() + " " + f.Sum, Locate: locate, Limit: f.limit(), Verify: f.verify,
	}, path)
	return Stored{f, saved.SHA256, saved.Size}, err
}
