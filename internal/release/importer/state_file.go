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
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// stateFile is a locked, append-only text file in which the import command records the
// builds that it has requested, one per line, so that later runs skip them. An example is
// "hello 2.10-3+b1 any".
//
// A line has the source's name, its version including the suffix of a binary-only rebuild,
// and the build: any (the architecture-dependent packages), all (the independent ones) or
// binary (both together, as for pacman). A line without the build, as earlier versions of
// the program wrote it, stands for every build. Lines that begin with # are marks, which
// earlier versions read as unknown sources.
type stateFile struct {
	file *durable.Locked
	// the set of complete lines in the file
	seen map[string]bool
}

const (
	markTorn = " # incomplete" // ends a line that a crash has cut off
	// markFaulty precedes a source that could not be requested. Later runs still try it.
	markFaulty = "# failed: "
	// These two marks enclose the lines that [stateFile.start] writes.
	markStarting = "# published before the first run:"
	markStarted  = "# requested since:"
)

// openStateFile opens or creates the state file at path, locks it, and reads it. fresh is
// true if the file has no complete line, or if [stateFile.start] was interrupted.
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
			// A crash has truncated the last line. Mark it as torn, because without its
			// last word it would stand for both builds.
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

// start records sources, which may be empty, as published before the first run. Later runs
// treat everything else as a change.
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

// write appends line, unless the file already has it.
func (sf *stateFile) write(line string) error {
	if sf.seen[line] {
		return nil
	}
	sf.seen[line] = true
	_, err := sf.file.WriteString(line + "\n")
	return err
}

// addFaulty records that sources could not be requested. It leaves an empty file empty, so
// that the next run still counts as the first one, which [Options.Changed] treats
// specially.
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

// hasBuild reports whether the build b of s was requested. A binary-only rebuild does not
// change the architecture-independent packages, so for them the version without the rebuild
// suffix counts too.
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

// has reports whether all builds of s have been requested.
func (sf *stateFile) has(s source) bool {
	if len(s.builds()) == 0 { // the archives may have removed it since it was requested
		return sf.hasBuild(s, archive.Dependent) || sf.hasBuild(s, archive.Independent)
	}
	return len(sf.missing(s)) == 0
}

// add records that builds of s were requested. It does not sync the file. A build that a
// crash loses is requested again, which yields the same release unless the archive has
// changed.
func (sf *stateFile) add(s source, builds ...archive.Packages) error {
	for _, b := range builds {
		recorded := s
		// A binary-only rebuild does not change these packages; see hasBuild.
		if b == archive.Independent {
			recorded.Rebuild = ""
		}
		if err := sf.write(stateKey(recorded) + " " + string(b)); err != nil {
			return err
		}
	}
	return nil
}

// addPart records the build b while other builds of s may still follow. It records nothing
// if s.builds() is empty, as when the archives do not list its packages, because
// [stateFile.has] would then mistake one build for all.
func (sf *stateFile) addPart(s source, b archive.Packages) error {
	if len(s.builds()) == 0 {
		return nil
	}
	return sf.add(s, b)
}

// tryFormat is the format of a release's [archive.Try], which says what the release builds
// and how. It follows the release id on each line of the file at [stateFile.openPath].
const tryFormat = "%q %q %q %q %q"

func parseOpenRelease(line string) (s submit.Submitted, err error) {
	release, try, _ := strings.Cut(strings.TrimSpace(line), " ")
	s.Release, err = attest.ParseDigest(release)
	if err == nil && try != "" { // earlier versions wrote no try
		t := &s.Try
		_, err = fmt.Sscanf(try, tryFormat, &t.Name, &t.Version, &t.Packages, &t.Options, &t.Way)
	}
	return s, err
}

// openPath returns the path of a second file, which has a line for each release that may
// still be open. The lock on the state file also guards this file.
func (sf *stateFile) openPath() string { return sf.file.Name() + ".open" }

func (sf *stateFile) openReleases() ([]submit.Submitted, error) {
	data, err := os.ReadFile(sf.openPath())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	var releases []submit.Submitted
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

func (sf *stateFile) setOpenReleases(releases []submit.Submitted) error {
	var data []byte
	for _, s := range releases {
		t := s.Try
		data = fmt.Appendf(data, "%v "+tryFormat+"\n", s.Release, t.Name, t.Version, t.Packages, t.Options, t.Way)
	}
	return durable.Replace(sf.openPath(), data, 0o600)
}

// Close syncs the file, and releases its lock.
func (sf *stateFile) Close() error { return errors.Join(sf.file.Sync(), sf.file.Close()) }

// statePath returns the path of the state file for architecture. The lines of a state file
// name no architecture, so it belongs to the first architecture that uses it. Another
// architecture gets its own default file, or an error if the user has named the file.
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

// stateArchitecture returns the architecture that the state file at path belongs to, which
// is stored in path.arch. If none is stored yet, it stores and returns architecture.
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
