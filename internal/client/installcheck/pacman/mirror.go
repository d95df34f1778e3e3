package pacman

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// Limits of downloads. A round downloads several files from one server, and keeps them on
// disk until it ends.
const (
	parallel     = 8 // files at a time
	roundFiles   = 100
	roundTimeout = 2 * time.Minute
	smallFile    = 512 << 10 // bytes; a larger file gets a round of its own
	maxFaults    = 3         // a server is skipped after this many errors that satisfy isFault
)

var (
	errTimeout  = fmt.Errorf("the download did not finish within %v", roundTimeout)
	errNoServer = errors.New("pacman.conf has no Server for this repository")
	// errRefused means that the download of one file failed, but the server may deliver other files.
	errRefused = errors.New("download failed")
)

// transfer is the download of one file.
type transfer struct {
	url, file string
	err       error // must not quote the URL, which may contain a password
}

// downloader writes the file of each transfer, or sets its error. It aborts a file soon
// after it exceeds limit bytes.
type downloader func(ctx context.Context, transfers []*transfer, limit int64)

// receiver is called with the content of a downloaded file, or with the error.
type receiver = func(path string, data []byte, err error)

// mirror implements [installcheck.Mirror]. It downloads files, such as evidence, from the
// servers that a repository's Server lines in pacman.conf name.
type mirror struct {
	servers  []string
	download downloader
	scratch  installcheck.Scratch
	faults   map[string][]error // of each server
}

func newMirror(servers []string, download downloader) *mirror {
	return &mirror{servers: servers, download: download, faults: map[string][]error{}}
}

// Fetch implements [installcheck.Mirror]. To bound the disk space, it downloads several
// files with a limit of at most smallFile each, and then retries the files that were too
// large one by one.
func (m *mirror) Fetch(ctx context.Context, paths []string, limit int64, each receiver) {
	// A single file needs no first pass with the small limit.
	if len(paths) == 1 {
		m.fetchFromServers(ctx, paths, limit, each)
		return
	}
	var larger []string
	for batch := range slices.Chunk(paths, roundFiles) {
		m.fetchFromServers(ctx, batch, min(limit, smallFile), func(path string, data []byte, err error) {
			if errors.Is(err, installcheck.ErrTooLarge) {
				larger = append(larger, path)
			} else {
				each(path, data, err)
			}
		})
	}
	for _, path := range larger {
		m.fetchFromServers(ctx, []string{path}, limit, each)
	}
}

// fetchFromServers downloads paths, and calls each once for every path. It tries the
// servers in order, each for the files that the earlier servers did not deliver.
func (m *mirror) fetchFromServers(ctx context.Context, paths []string, limit int64, each receiver) {
	errs := map[string][]error{}
	for _, server := range m.servers {
		var remaining []string
		receive := func(path string, data []byte, err error) {
			if err == nil {
				each(path, data, nil)
				return
			}
			remaining = append(remaining, path)
			errs[path] = append(errs[path], fmt.Errorf("%s: %w", serverName(server), err))
		}
		if err := m.fetchFromServer(ctx, server, paths, limit, receive); err != nil {
			for _, path := range paths {
				receive(path, nil, err)
			}
		}
		paths = remaining
		if len(paths) == 0 {
			return
		}
	}
	for _, path := range paths {
		each(path, nil, mostUsefulError(errs[path]))
	}
}

// mostUsefulError chooses which server's error to show. It prefers a full disk, then an
// oversized file, then a missing file. Other errors rank last, because a long list of
// mirrors usually contains a server that is down.
func mostUsefulError(errs []error) error {
	if len(errs) == 0 {
		return errNoServer
	}
	for _, preferred := range []error{installcheck.ErrNoRoom, installcheck.ErrTooLarge, installcheck.ErrMissing} {
		for _, err := range errs {
			if errors.Is(err, preferred) {
				return err
			}
		}
	}
	return errs[0]
}

// fetchFromServer downloads files from one server, unless that server has already failed maxFaults times. If it
// returns an error, it has not called each.
func (m *mirror) fetchFromServer(ctx context.Context, server string, paths []string, limit int64, each receiver) error {
	if faults := m.faults[server]; len(faults) >= maxFaults {
		return fmt.Errorf("not tried, because other files failed, such as: %s", faults[0].Error())
	}
	dir, err := m.scratch.MakeDir()
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	transfers := make([]*transfer, len(paths))
	for i, path := range paths {
		transfers[i] = &transfer{url: strings.TrimSuffix(server, "/") + "/" + path, file: filepath.Join(dir, path)}
		if err := os.MkdirAll(filepath.Dir(transfers[i].file), 0o700); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, roundTimeout, errTimeout)
	defer cancel()
	m.download(ctx, transfers, limit)
	// A download program that pacman.conf sets as XferCommand does not report why it has
	// failed, and a full disk must not be mistaken for a server that is down.
	if slices.ContainsFunc(transfers, func(t *transfer) bool { return t.err != nil }) {
		if err := installcheck.CheckRoom(dir); err != nil {
			return err
		}
	}
	for i, t := range transfers {
		data, err := t.read(limit)
		if isFault(err, limit) {
			m.faults[server] = append(m.faults[server], err)
		}
		each(paths[i], data, err)
	}
	return nil
}

func (t *transfer) read(limit int64) ([]byte, error) {
	if info, err := os.Stat(t.file); err == nil && info.Size() > limit {
		return nil, installcheck.ErrTooLarge
	}
	if t.err != nil {
		return nil, t.err
	}
	return os.ReadFile(t.file)
}

// withFileSizeLimit returns a tool that runs command, and makes its writes fail once a file
// has a little more than limit bytes. curl's own limit is not enough: before version 8.4,
// it ignores responses that have no length.
func withFileSizeLimit(limit int64, command ...string) process.Tool {
	const block = 512
	script := fmt.Sprintf(`trap '' XFSZ; ulimit -f %d; exec "$0" "$@"`, limit/block+1)
	return process.Tool{Program: "/bin/sh", Args: append([]string{"-c", script}, command...), Detached: true}
}

// isFault reports whether err, from a download with the given size limit, counts against
// the server. That is so for errors that may have cost much time and are likely to recur. A
// missing or refused file does not count, nor does a file that only exceeded a limit of at
// most smallFile.
func isFault(err error, limit int64) bool {
	if errors.Is(err, installcheck.ErrTooLarge) {
		return limit > smallFile
	}
	return err != nil && !errors.Is(err, installcheck.ErrMissing) && !errors.Is(err, errRefused)
}

// serverName returns the name of a server for messages: its host, or the path of a file:
// URL. It omits the credentials and the path of a remote server, in which some services
// have a token.
func serverName(server string) string {
	u, err := url.Parse(server)
	switch {
	case err != nil:
		return "a Server"
	case u.Scheme == "file":
		return u.Path
	}
	return u.Host
}
