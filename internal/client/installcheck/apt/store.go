package apt

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// store implements [installcheck.Store] for the indexes and package lists that apt has
// downloaded.
type store struct {
	*config

	// the files that apt downloads for its sources
	targets       []target
	hasCustomDirs bool // options of the calling apt may have changed its directories
}

// openStore reads apt's configuration and sources. inherited and dir are as in [config].
func (m Manager) openStore(ctx context.Context, inherited []setting, dir string) (*store, error) {
	c, err := m.readConfig(ctx, inherited, dir)
	if err != nil {
		return nil, err
	}
	targets, err := c.readTargets(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading apt's sources: %w", err)
	}
	return &store{config: c, targets: targets}, nil
}

// findSource returns the first of apt's sources whose URL matches location, with the scheme
// and credentials that apt now uses for it.
func (s *store) findSource(location string) (address, error) {
	wanted := parseAddress(location)
	var urls []string
	for _, t := range s.targets {
		if t.source.canonical() == wanted.canonical() {
			return t.source, nil
		}
		urls = append(urls, t.source.String())
	}
	if len(urls) == 0 {
		urls = []string{"no sources"}
	}
	slices.Sort(urls)
	return address{}, fmt.Errorf("%s: %w; apt has %s", wanted, installcheck.ErrNotConfigured, words.And(slices.Compact(urls)))
}

// Mirror implements [installcheck.Store].
func (s *store) Mirror(location string) (installcheck.Mirror, error) {
	base, err := s.findSource(location)
	if err != nil {
		return nil, err
	}
	return mirror{s.config, base}, nil
}

// ChangeIndexes implements [installcheck.Store]. After change has succeeded, it deletes
// apt's cache of the parsed lists. apt would keep using that cache if the new files had the
// same sizes and times, which a server can arrange.
func (s *store) ChangeIndexes(change func() error) error {
	if err := change(); err != nil {
		return err
	}
	for _, path := range s.parsedLists {
		info, err := os.Stat(path)
		if err != nil || !info.Mode().IsRegular() { // the setting can be empty, or /dev/null
			continue
		}
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return nil
}

// IsUsual implements [installcheck.Store]. It reports whether the calling apt's command
// line leaves the machine's sources and directories in effect.
func (s *store) IsUsual() bool { return !s.hasCustomDirs }

// Upcoming implements [installcheck.Store]. It returns the versions that are likely to be
// installed next: those that an upgrade may download, and those in apt's cache.
func (s *store) Upcoming(ctx context.Context) []installcheck.Version {
	versions := s.upgrades(ctx)
	cached, _ := os.ReadDir(s.cacheDir) // a missing cache is empty
	for _, entry := range cached {
		if id, ok := identityOfFile(entry.Name()); ok {
			versions = append(versions, installcheck.Version{Name: id.name, Version: id.version})
		}
	}
	return versions
}

// plannedDownload is a file that apt would download.
type plannedDownload struct {
	file   string // its name in the cache
	digest string // the strongest digest in its entry, such as SHA256:…
}

// readDownloads reads the output of --print-uris.
func readDownloads(out string) (downloads []plannedDownload) {
	for line := range strings.Lines(out) {
		// A line has the URL in quotes, the file, its size, and the digest if there is any.
		// The padding makes missing fields empty.
		_, rest, found := strings.Cut(line, "' ")
		fields := append(strings.Fields(rest), "", "", "")
		if found {
			downloads = append(downloads, plannedDownload{file: fields[0], digest: fields[2]})
		}
	}
	return downloads
}

// identityOfFile parses NAME_VERSION_ARCH.deb, the name of a package file in apt's cache.
// It ignores the extension, and returns false unless the name has three parts.
func identityOfFile(name string) (identity, bool) {
	parts := strings.Split(strings.TrimSuffix(name, filepath.Ext(name)), "_")
	if len(parts) != 3 {
		return identity{}, false
	}
	return identity{unescape(parts[0]), unescape(parts[1]), unescape(parts[2])}, true
}
