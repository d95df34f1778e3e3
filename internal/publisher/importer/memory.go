package importer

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
	"github.com/reprosign/reprosign/internal/publisher"
)

// memory is a file with a line for each build that was requested: the source's name, its
// version with that of a binary-only rebuild, and any, all or (for pacman) binary. A line without
// the last word, as earlier versions wrote it, stands for both builds.
type memory struct {
	file *durable.Locked
	seen map[string]bool
}

// openMemory opens the file, or makes it. fresh says that it remembers nothing yet.
func openMemory(path string) (m *memory, fresh bool, err error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, false, err
	}
	file, err := durable.OpenAppend(path, 0o600)
	if errors.Is(err, durable.ErrInUse) {
		return nil, false, fmt.Errorf("%s is in use by another import; retry when that one has ended", path)
	}
	if err != nil {
		return nil, false, err
	}
	m = &memory{file: file, seen: map[string]bool{}}
	lines := bufio.NewReader(file)
	for {
		line, err := durable.ReadLine(lines, maxLine)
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

func remembered(s source) string { return s.Name + " " + s.Version + s.Rebuild }

func (m *memory) hasBuild(s source, b archive.Packages) bool {
	return m.seen[remembered(s)] || m.seen[remembered(s)+" "+string(b)]
}

// missing returns the builds of a source that are still to be requested.
func (m *memory) missing(s source) []archive.Packages {
	return slices.DeleteFunc(s.builds(), func(b archive.Packages) bool { return m.hasBuild(s, b) })
}

// has reports whether nothing of a source is left to request.
func (m *memory) has(s source) bool {
	if len(s.builds()) == 0 { // the archives may have removed it since it was requested
		return m.hasBuild(s, archive.Dependent) || m.hasBuild(s, archive.Independent)
	}
	return len(m.missing(s)) == 0
}

// add remembers the builds of a source. What a crash loses of the last seconds is requested
// again, and then is the same release if the archive has not changed.
func (m *memory) add(s source) error {
	for _, b := range m.missing(s) {
		line := remembered(s) + " " + string(b)
		m.seen[line] = true
		if _, err := m.file.WriteString(line + "\n"); err != nil {
			return err
		}
	}
	return nil
}

// tryFormat is how a try follows the release on its line.
const tryFormat = "%q %q %q %q %q"

func parseOpenRelease(line string) (s publisher.Submitted, err error) {
	release, try, _ := strings.Cut(strings.TrimSpace(line), " ")
	if s.Release, err = attest.ParseDigest(release); err == nil && try != "" { // earlier versions wrote no try
		t := &s.Try
		_, err = fmt.Sscanf(try, tryFormat, &t.Name, &t.Version, &t.Packages, &t.Options, &t.Way)
	}
	return s, err
}

// openPath names a second file, with a line for each release that may still be open. The lock
// on the first file guards it too.
func (m *memory) openPath() string { return m.file.Name() + ".open" }

func (m *memory) openReleases() ([]publisher.Submitted, error) {
	data, err := os.ReadFile(m.openPath())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	var releases []publisher.Submitted
	for line := range strings.Lines(string(data)) {
		release, err := parseOpenRelease(line)
		if err != nil {
			return nil, fmt.Errorf("%s: %w; remove the file to count open releases from zero", m.openPath(), err)
		}
		releases = append(releases, release)
	}
	return releases, nil
}

func (m *memory) setOpenReleases(releases []publisher.Submitted) error {
	var data []byte
	for _, s := range releases {
		t := s.Try
		data = fmt.Appendf(data, "%v "+tryFormat+"\n", s.Release, t.Name, t.Version, t.Packages, t.Options, t.Way)
	}
	return durable.Replace(m.openPath(), data, 0o600)
}

// Close ends the use of the file.
func (m *memory) Close() error { return errors.Join(m.file.Sync(), m.file.Close()) }
