package apt

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/installcheck"
)

// store implements [installcheck.Store].
type store struct {
	*config

	targets []target
	unusual bool // options have changed where apt has its files
}

// target is a file that apt downloads for a source, such as a list of packages. apt may not have it yet.
type target struct {
	source  address
	release string // the suite, as the source has it
	name    string // as in the Release file
	file    string // name of apt's copy, without the ending of a compression
	isList  bool   // of packages
}

// withoutLists are options that make apt find no packages. Without them, apt would parse all lists on a
// machine that keeps no cache, such as a Docker container.
var withoutLists = []string{
	"-o", "Dir::State::lists=/nonexistent", "-o", "Dir::State::status=/dev/null",
	"-o", "Dir::Cache::pkgcache=", "-o", "Dir::Cache::srcpkgcache=",
}

// openStore asks apt for its sources. inherited is as in [config].
func openStore(ctx context.Context, inherited []setting) (*store, error) {
	c, err := readConfig(ctx, inherited)
	if err != nil {
		return nil, err
	}
	const format = "$(REPO_URI)\t$(RELEASE)\t$(METAKEY)\t$(FILENAME)\t$(IDENTIFIER)"
	out, err := c.run(ctx, aptGet, append([]string{"indextargets", "--no-release-info", "--format", format}, withoutLists...)...)
	if err != nil {
		return nil, fmt.Errorf("reading apt's sources: %w", err)
	}
	s := &store{config: c}
	for line := range strings.Lines(out) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(fields) != 5 {
			return nil, fmt.Errorf("reading apt's sources: unexpected line %q", sanitize(line))
		}
		s.targets = append(s.targets, target{
			source:  parseAddress(fields[0]),
			release: fields[1],
			name:    fields[2],
			file:    filepath.Base(fields[3]),
			isList:  fields[4] == "Packages",
		})
	}
	return s, nil
}

// findSource returns the source at a location, with the scheme and credentials that apt now uses for it.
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

// Indexes implements [installcheck.Store].
func (s *store) Indexes() []*installcheck.Index {
	var indexes []*installcheck.Index
	byPrefix := map[string]*installcheck.Index{}
	for _, t := range s.targets {
		x := byPrefix[t.prefix()]
		if x == nil {
			x = s.newIndex(t)
			byPrefix[t.prefix()] = x
			indexes = append(indexes, x)
		}
		for _, file := range s.copiesOf(t) {
			if t.isList {
				x.Lists = append(x.Lists, installcheck.List{Name: t.name, File: file})
			} else {
				x.Extras = append(x.Extras, file)
			}
		}
	}
	return slices.DeleteFunc(indexes, func(x *installcheck.Index) bool { return x.Main == "" && len(x.Lists) == 0 })
}

// prefix returns the prefix of the file names that apt gives its copies of all files of one Release file.
func (t target) prefix() string {
	// In the name of a copy, an underscore stands for each slash of the URL, and for nothing else.
	prefix := t.file
	for range strings.SplitSeq(t.name, "/") {
		prefix = prefix[:max(0, strings.LastIndexByte(prefix, '_'))]
	}
	return prefix + "_"
}

// newIndex returns the index that a target belongs to, without its lists.
func (s *store) newIndex(t target) *installcheck.Index {
	x := &installcheck.Index{
		Title:    t.source.String() + " " + t.release,
		Location: t.source.String(),
		IsAt:     func(location string) bool { return parseAddress(location).canonical() == t.source.canonical() },
		Mirror:   mirror{s.config, t.source},
		Dir:      s.listsDir,
		ID:       t.prefix(),
	}
	stored := slices.DeleteFunc([]string{x.ID + "InRelease", x.ID + "Release", x.ID + "Release.gpg"}, s.isMissing)
	// apt prefers InRelease too.
	for _, name := range stored {
		switch {
		case name == x.ID+"InRelease":
			x.Main = name
			x.Signature = name
		case name == x.ID+"Release" && x.Main == "":
			x.Main = name
		case name == x.ID+"Release.gpg" && x.Main == x.ID+"Release":
			x.Signature = name
		default:
			x.Extras = append(x.Extras, name)
		}
	}
	return x
}

// copiesOf returns each copy that apt has of a target, however it is compressed.
func (s *store) copiesOf(t target) []string {
	names := []string{t.file}
	for _, ending := range repoindex.Endings() {
		names = append(names, t.file+ending)
	}
	return slices.DeleteFunc(names, s.isMissing)
}

// isMissing reports whether apt's directory of lists lacks a file. It follows symbolic links, which apt
// creates for file: sources.
func (s *store) isMissing(name string) bool { return !osfile.Exists(filepath.Join(s.listsDir, name)) }

// ChangeIndexes implements [installcheck.Store]. It also deletes apt's cache of the parsed lists. apt would
// keep using that cache if the new files had the same sizes and times, which a server can arrange.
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

// IsUsual implements [installcheck.Store].
func (s *store) IsUsual() bool { return !s.unusual }

// Upcoming implements [installcheck.Store].
func (s *store) Upcoming(ctx context.Context) (versions []installcheck.Version) {
	// If apt finds no way to upgrade, it downloads nothing either.
	out, _ := s.run(ctx, aptGet, "dist-upgrade", "--print-uris", "--yes", "-o", "quiet=2", "-o", "Debug::NoLocking=true",
		"--allow-downgrades", "--allow-change-held-packages")
	var names []string
	for _, d := range readDownloads(out) {
		names = append(names, d.file)
	}
	cached, _ := os.ReadDir(s.cacheDir) // a missing cache is empty
	for _, entry := range cached {
		names = append(names, entry.Name())
	}
	for _, name := range names {
		if id, ok := identityOfFile(name); ok {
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
		_, rest, found := strings.Cut(line, "' ")
		fields := append(strings.Fields(rest), "", "", "")
		if found {
			downloads = append(downloads, plannedDownload{file: fields[0], digest: fields[2]})
		}
	}
	return downloads
}

// identityOfFile reads the name that apt gives a package in its cache.
func identityOfFile(name string) (identity, bool) {
	parts := strings.Split(strings.TrimSuffix(name, filepath.Ext(name)), "_")
	if len(parts) != 3 {
		return identity{}, false
	}
	return identity{unescape(parts[0]), unescape(parts[1]), unescape(parts[2])}, true
}
