package pacman

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// Limits of downloads.
const (
	parallel    = 8       // files at a time
	smallFile   = 1 << 20 // bytes; larger files come one at a time, to bound the memory
	fileTimeout = time.Minute
	maxFaults   = 3 // after which a server is not asked again, as in pacman
)

var errTimeout = fmt.Errorf("the download took more than %v", fileTimeout)

// downloader returns the file at a URL. Its errors do not quote the URL.
type downloader func(ctx context.Context, address string, limit int64) ([]byte, error)

// mirror implements [installcheck.Mirror] with the Server lines of a repository.
type mirror struct {
	servers  []string
	download downloader

	mu     sync.Mutex
	faults map[string][]error // of each server
}

func newMirror(servers []string, xferCommand string) *mirror {
	m := &mirror{servers: servers, download: builtIn(), faults: map[string][]error{}}
	if command := splitWords(xferCommand); len(command) > 0 {
		m.download = external(command)
	}
	return m
}

// Fetch implements [installcheck.Mirror].
func (m *mirror) Fetch(ctx context.Context, paths []string, limit int64, each func(string, []byte, error)) {
	if len(paths) > 1 {
		paths = m.fetchSmall(ctx, paths, min(limit, smallFile), each)
	}
	for _, path := range paths {
		data, err := m.get(ctx, path, limit)
		each(path, data, err)
	}
}

// fetchSmall downloads several files at a time, and returns those above the limit.
func (m *mirror) fetchSmall(ctx context.Context, paths []string, limit int64, each func(string, []byte, error)) (larger []string) {
	var turn sync.Mutex
	var downloads errgroup.Group
	downloads.SetLimit(parallel)
	for _, path := range paths {
		downloads.Go(func() error {
			data, err := m.get(ctx, path, limit)
			turn.Lock()
			defer turn.Unlock()
			if errors.Is(err, installcheck.ErrTooLarge) {
				larger = append(larger, path)
			} else {
				each(path, data, err)
			}
			return nil
		})
	}
	_ = downloads.Wait() // each has got the errors
	return larger
}

// get asks the servers in order. If all fail, an answer about the file says more than a server
// that is down, which long lists of mirrors always have.
func (m *mirror) get(ctx context.Context, path string, limit int64) ([]byte, error) {
	if len(m.servers) == 0 {
		return nil, errors.New("pacman.conf has no Server for this repository")
	}
	var errs []error
	for _, server := range m.servers {
		data, err := m.ask(ctx, server, path, limit)
		if err == nil {
			return data, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", serverName(server), err))
	}
	for _, answer := range []error{installcheck.ErrTooLarge, installcheck.ErrMissing} {
		for _, err := range errs {
			if errors.Is(err, answer) {
				return nil, err
			}
		}
	}
	return nil, errs[0]
}

// ask downloads from one server, unless that has wasted too much time.
func (m *mirror) ask(ctx context.Context, server, path string, limit int64) ([]byte, error) {
	m.mu.Lock()
	faults := m.faults[server]
	m.mu.Unlock()
	if len(faults) >= maxFaults {
		return nil, fmt.Errorf("not asked after %d errors with other files, such as: %s", maxFaults, faults[0].Error())
	}
	ctx, cancel := context.WithTimeoutCause(ctx, fileTimeout, errTimeout)
	defer cancel()
	data, err := m.download(ctx, strings.TrimSuffix(server, "/")+"/"+path, limit)
	if isFault(err, limit) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.faults[server] = append(m.faults[server], err)
	}
	return data, err
}

// isFault reports whether an error can have cost much time, and is likely for other files too.
func isFault(err error, limit int64) bool {
	if errors.Is(err, installcheck.ErrTooLarge) {
		return limit > smallFile
	}
	return err != nil && !errors.Is(err, installcheck.ErrMissing) && !errors.Is(err, errRefused)
}

// serverName leaves out the path too, in which some services have a token.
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

func readFile(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, installcheck.ErrMissing
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return readAtMost(f, limit)
}

func readAtMost(r io.Reader, limit int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if int64(len(data)) > limit {
		return nil, installcheck.ErrTooLarge
	}
	return data, err
}
