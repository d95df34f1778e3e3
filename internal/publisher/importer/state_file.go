package importer

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// stateFile is a file with a line for each build that was requested: the source's name, its version
// with the suffix of a binary-only rebuild, and any, all or (for pacman) binary. A line without the
// last word, as earlier versions wrote it, stands for both builds. Lines that begin with # are
// marks, which earlier versions take for unknown sources.
type stateFile struct {
	file *durable.Locked
	seen map[string]bool
}

const (
	markTorn = " # incomplete" // ends a line that a crash has cut off
	// markFaulty precedes a source that could not be requested. Later runs still try it.
	markFaulty = "# failed: "
	// These two are around the lines of [stateFile.start].
	markStarting = "# published before the first run:"
	markStarted  = "# requested since:"
)

// openStateFile opens the file, or makes it. fresh says that no run has left anything in it, or
// only a part of what [stateFile.start] writes.
func openStateFile(path string) (sf *stateFile, fresh bool, err error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, false, err
	}
	file, err := durable.OpenAppend(path, 0o600)
	if errors.Is(err, durable.ErrInUse) {
		return nil, false, fmt.Errorf("%s is in use by another import; retry when that import has ended", path)
	}
	if err != nil {
		return nil, false, err
	}
	sf = &stateFile{file: file, seen: map[string]bool{}}
	lines := bufio.NewReader(file)
	for {
		line, err := durable.ReadLine(lines, maxLine)
		if errors.Is(err, durable.ErrTorn) {
			// A crash cut it off. Without its last word it would stand for both builds.
			_, err = file.WriteString(markTorn + "\n")
			if err == nil {
				err = io.EOF
			}
		}
		if errors.Is(err, io.EOF) {
			return sf, len(sf.seen) == 0 || sf.seen[markStarting] && !sf.seen[markStarted], nil
		}
		if err != nil {
			return nil, false, errors.Join(fmt.Errorf("%s: %w", path, err), file.Close())
		}
		if text := strings.TrimRight(string(line), "\r\n"); !strings.HasSuffix(text, markTorn) {
			sf.seen[text] = true
		}
	}
}

// start remembers what is published before the first run, which may be nothing. Whatever is
// published later is a change.
func (sf *stateFile) start(sources []source) error {
	if err := sf.write(markStarting); err != nil {
		return err
	}
	for _, s := range sources {
		if err := sf.add(s, s.builds()...); err != nil {
			return err
		}
	}
	// The mark must not reach the disk before the lines.
	if err := sf.file.Sync(); err != nil {
		return err
	}
	return sf.write(markStarted)
}

func (sf *stateFile) write(line string) error {
	if sf.seen[line] {
		return nil
	}
	sf.seen[line] = true
	_, err := sf.file.WriteString(line + "\n")
	return err
}

// addFaulty remembers that sources have failed. An empty file stays empty, so that the next run is
// still the first one for [Options.Changed].
func (sf *stateFile) addFaulty(sources []source) error {
	if len(sf.seen) == 0 {
		return nil
	}
	for _, s := range sources {
		if err := sf.write(markFaulty + stateKey(s)); err != nil {
			return err
		}
	}
	return nil
}

func stateKey(s source) string { return s.Name + " " + s.Version + s.Rebuild }

// hasBuild reports whether a build was requested. A binary-only rebuild leaves the packages for
// all architectures as they are.
func (sf *stateFile) hasBuild(s source, b archive.Packages) bool {
	if plain := s; b == archive.Independent && s.Rebuild != "" {
		plain.Rebuild = ""
		if sf.hasBuild(plain, b) {
			return true
		}
	}
	return sf.seen[stateKey(s)] || sf.seen[stateKey(s)+" "+string(b)]
}

// missing returns the builds of a source that are still to be requested.
func (sf *stateFile) missing(s source) []archive.Packages {
	return slices.DeleteFunc(s.builds(), func(b archive.Packages) bool { return sf.hasBuild(s, b) })
}

// has reports whether nothing of a source is left to request.
func (sf *stateFile) has(s source) bool {
	if len(s.builds()) == 0 { // the archives may have removed it since it was requested
		return sf.hasBuild(s, archive.Dependent) || sf.hasBuild(s, archive.Independent)
	}
	return len(sf.missing(s)) == 0
}

// add remembers builds of a source. What a crash loses of the last seconds is requested
// again, and then is the same release if the archive has not changed.
func (sf *stateFile) add(s source, builds ...archive.Packages) error {
	for _, b := range builds {
		of := s
		if b == archive.Independent {
			of.Rebuild = ""
		}
		if err := sf.write(stateKey(of) + " " + string(b)); err != nil {
			return err
		}
	}
	return nil
}

// addPart is add while other builds of the source may follow. It leaves out a version that no index
// lists: [stateFile.has] would take one of its builds for all.
func (sf *stateFile) addPart(s source, b archive.Packages) error {
	if len(s.builds()) == 0 {
		return nil
	}
	return sf.add(s, b)
}

// tryFormat is how a try follows the release on its line.
const tryFormat = "%q %q %q %q %q"

func parseOpenRelease(line string) (s publisher.Submitted, err error) {
	release, try, _ := strings.Cut(strings.TrimSpace(line), " ")
	s.Release, err = attest.ParseDigest(release)
	if err == nil && try != "" { // earlier versions wrote no try
		t := &s.Try
		_, err = fmt.Sscanf(try, tryFormat, &t.Name, &t.Version, &t.Packages, &t.Options, &t.Way)
	}
	return s, err
}

// openPath names a second file, with a line for each release that may still be open. The lock
// on the first file guards it too.
func (sf *stateFile) openPath() string { return sf.file.Name() + ".open" }

func (sf *stateFile) openReleases() ([]publisher.Submitted, error) {
	data, err := os.ReadFile(sf.openPath())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	var releases []publisher.Submitted
	for line := range strings.Lines(string(data)) {
		if strings.TrimSpace(line) == "" {
			continue
		}
		release, err := parseOpenRelease(line)
		if err != nil {
			return nil, fmt.Errorf("%s: %w; remove the file to count open releases from zero", sf.openPath(), err)
		}
		releases = append(releases, release)
	}
	return releases, nil
}

func (sf *stateFile) setOpenReleases(releases []publisher.Submitted) error {
	var data []byte
	for _, s := range releases {
		t := s.Try
		data = fmt.Appendf(data, "%v "+tryFormat+"\n", s.Release, t.Name, t.Version, t.Packages, t.Options, t.Way)
	}
	return durable.Replace(sf.openPath(), data, 0o600)
}

// Close ends the use of the file.
func (sf *stateFile) Close() error { return errors.Join(sf.file.Sync(), sf.file.Close()) }

// statePath returns the path of the state file. It is for one architecture, since its lines name
// none: the first that uses it. Any other one has a default file of its own.
func (o Options) statePath(architecture string) (string, error) {
	path := cmp.Or(o.State, filepath.Join(o.Archives.Cache, "import-"+o.Suite))
	owner, err := stateArchitecture(path, architecture)
	switch {
	case err != nil || owner == architecture:
		return path, err
	case o.State != "":
		return "", failure.Usagef("%s records the requests for %s; pass --state with another file for %s", path, owner, architecture)
	}
	return path + "." + architecture, nil
}

// stateArchitecture returns the architecture of a state file. One that has none yet gets the given one.
func stateArchitecture(path, architecture string) (string, error) {
	path += ".arch"
	data, err := os.ReadFile(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return strings.TrimSpace(string(data)), err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}
	return architecture, durable.Replace(path, []byte(architecture+"\n"), 0o600)
}
