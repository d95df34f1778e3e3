package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/archive"
	"github.com/reprosign/reprosign/internal/durable"
)

// importMemory is a file with a line for each build that was requested: the source's name, its
// version with that of a binary-only rebuild, and any, all or (for pacman) binary. A line without
// the last word, as earlier versions wrote it, stands for both builds.
type importMemory struct {
	file *os.File
	seen map[string]bool
}

// openMemory opens the file, or makes it. fresh says that it remembers nothing yet.
func openMemory(path string) (m *importMemory, fresh bool, err error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, false, err
	}
	file, err := durable.OpenAppend(path, 0o600)
	if errors.Is(err, durable.ErrInUse) {
		return nil, false, fmt.Errorf("another import uses %s at this moment; it goes on where that one ends", path)
	}
	if err != nil {
		return nil, false, err
	}
	m = &importMemory{file: file, seen: map[string]bool{}}
	lines := bufio.NewReader(file)
	for {
		line, err := durable.ReadLine(lines, maxURLLine)
		if errors.Is(err, io.EOF) {
			return m, len(m.seen) == 0, nil
		}
		if errors.Is(err, durable.ErrTorn) { // a crash cut it off; what comes next needs a line of its own
			_, err := file.WriteString("\n")
			return m, false, err
		}
		if err != nil {
			return nil, false, errors.Join(fmt.Errorf("%s: %w", path, err), file.Close())
		}
		m.seen[strings.TrimSuffix(string(line), "\n")] = true
	}
}

func remembered(s wantedSource) string { return s.Name + " " + s.Version + s.Rebuild }

func (m *importMemory) hasBuild(s wantedSource, b archive.Packages) bool {
	return m.seen[remembered(s)] || m.seen[remembered(s)+" "+string(b)]
}

// missing returns the builds of a source that are still to be requested.
func (m *importMemory) missing(s wantedSource) []archive.Packages {
	return slices.DeleteFunc(s.from.builds(s), func(b archive.Packages) bool { return m.hasBuild(s, b) })
}

// has reports whether nothing of a source is left to request.
func (m *importMemory) has(s wantedSource) bool {
	if len(s.from.builds(s)) == 0 { // the archives may have removed it since it was requested
		return m.hasBuild(s, archive.Dependent) || m.hasBuild(s, archive.Independent)
	}
	return len(m.missing(s)) == 0
}

// add remembers the builds of a source. What a crash loses of the last seconds is requested
// again, and then is the same release if the archive has not changed.
func (m *importMemory) add(s wantedSource) error {
	for _, b := range m.missing(s) {
		line := remembered(s) + " " + string(b)
		m.seen[line] = true
		if _, err := m.file.WriteString(line + "\n"); err != nil {
			return err
		}
	}
	return nil
}

// openRelease is a release whose end no run has seen.
type openRelease struct {
	release attest.Digest
	try     archive.Try
}

// tryFormat is how a try follows the release on its line.
const tryFormat = "%q %q %q %q %q"

func (o openRelease) String() string {
	t := o.try
	return fmt.Sprintf("%v "+tryFormat, o.release, t.Name, t.Version, t.Packages, t.Options, t.Way)
}

func parseOpenRelease(line string) (o openRelease, err error) {
	release, try, _ := strings.Cut(strings.TrimSpace(line), " ")
	if o.release, err = attest.ParseDigest(release); err == nil && try != "" { // earlier versions wrote no try
		t := &o.try
		_, err = fmt.Sscanf(try, tryFormat, &t.Name, &t.Version, &t.Packages, &t.Options, &t.Way)
	}
	return o, err
}

// openPath names a second file, with a line for each release that may still be open. The lock
// on the first file guards it too.
func (m *importMemory) openPath() string { return m.file.Name() + ".open" }

func (m *importMemory) openReleases() ([]openRelease, error) {
	data, err := os.ReadFile(m.openPath())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	var releases []openRelease
	for line := range strings.Lines(string(data)) {
		release, err := parseOpenRelease(line)
		if err != nil {
			return nil, fmt.Errorf("%s: %w; remove the file to count open releases from zero", m.openPath(), err)
		}
		releases = append(releases, release)
	}
	return releases, nil
}

func (m *importMemory) setOpenReleases(releases []openRelease) error {
	var data []byte
	for _, release := range releases {
		data = fmt.Appendln(data, release)
	}
	return durable.Replace(m.openPath(), data, 0o600)
}

// Close ends the use of the file.
func (m *importMemory) Close() error { return errors.Join(m.file.Sync(), m.file.Close()) }
