package apt

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// list is a list of packages that a source asks for. apt need not have it.
type list struct {
	source address
	name   string // as in the Release file
	path   string // of apt's copy, without the ending of a compression
}

// lists returns the lists of all sources.
func (c *config) lists(ctx context.Context) ([]list, error) {
	// apt must find no packages here. It would parse them all where it keeps no cache, as in Docker.
	out, err := c.run(ctx, aptGet, "indextargets", "--no-release-info",
		"-o", "Dir::State::lists=/nonexistent", "-o", "Dir::State::status=/dev/null",
		"-o", "Dir::Cache::pkgcache=", "-o", "Dir::Cache::srcpkgcache=",
		"--format", "$(REPO_URI)\t$(METAKEY)\t$(FILENAME)", "Identifier: Packages")
	if err != nil {
		return nil, fmt.Errorf("reading apt's sources: %w", err)
	}
	var lists []list
	for line := range strings.Lines(out) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(fields) != 3 {
			return nil, fmt.Errorf("reading apt's sources: unexpected line %q", presentable(line))
		}
		lists = append(lists, list{
			source: parseAddress(fields[0]),
			name:   fields[1],
			path:   filepath.Join(c.listsDir, filepath.Base(fields[2])),
		})
	}
	return lists, nil
}

func describeSources(lists []list) string {
	if len(lists) == 0 {
		return "no sources"
	}
	var urls []string
	for _, l := range lists {
		urls = append(urls, l.source.String())
	}
	slices.Sort(urls)
	return words.And(slices.Compact(urls))
}

// releasePath returns the InRelease or Release file that apt has stored with the list.
func (l list) releasePath() string {
	// In the name of a copy, an underscore stands for each slash of the URL, and for nothing else.
	prefix := l.path
	for range strings.SplitSeq(l.name, "/") {
		prefix = prefix[:max(0, strings.LastIndexByte(prefix, '_'))]
	}
	if signed := prefix + "_InRelease"; osfile.Exists(signed) {
		return signed
	}
	return prefix + "_Release"
}

// read calls use with the content of each copy that apt has of the list, however it is compressed.
func (l list) read(use func(io.Reader) error) error {
	for _, ending := range append(repoindex.Endings(), "") {
		if !osfile.NameExists(l.path + ending) {
			continue
		}
		if err := l.readCopy(ending, use); err != nil {
			return err
		}
	}
	return nil
}

func (l list) readCopy(ending string, use func(io.Reader) error) error {
	stored, err := os.Open(l.path + ending)
	if err != nil {
		return err
	}
	defer stored.Close()
	plain, err := repoindex.Unpack(l.name+ending, stored)
	if err != nil {
		return err
	}
	defer plain.Close()
	return use(plain)
}
