package archive

import (
	"cmp"
	"io/fs"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/fetch"
)

// snapshotDelays are added to a time at which a mirror had a file, to get the times of the
// apt snapshots to try. A snapshot service serves the last saved state of an archive before
// the requested time, and that state may lack a file that had just been published.
var snapshotDelays = []time.Duration{0, 6 * time.Hour, 24 * time.Hour, 4 * 24 * time.Hour}

// Places returns the URLs at which a file of the archive a may be found: first on the
// mirrors, and then in the snapshots, in case the archive has removed it. file is its path
// below the archive's URL. seenAt has times at which the mirrors had it; zero times are
// ignored. architecture, such as x86_64, matters only for pacman's snapshots.
func Places(a policy.Archive, architecture, file string, seenAt ...time.Time) []string {
	urls := fetch.URLs(a.URLs, file)
	if a.Snapshots == "" {
		return urls
	}
	var dirs []string
	if a.Format == policy.IndexPacman {
		// In pacman's snapshots, the file is directly in each directory that is tried.
		file = path.Base(file)
		if m := pacmanFile.FindStringSubmatch(file); m != nil {
			dirs = append(dirs, PacmanPool(a, m[1]))
		}
	}
	for _, at := range seenAt {
		switch {
		case at.IsZero():
		case a.Format == policy.IndexPacman:
			dirs = append(dirs, PacmanSnapshots(a, architecture, at)...)
		default:
			for _, delay := range snapshotDelays {
				dirs = append(dirs, snapshotAt(a, at.Add(delay)))
			}
		}
	}
	return appendNew(urls, fetch.URLs(dirs, file))
}

// appendNew appends each string in more that the list does not contain yet.
func appendNew(list, more []string) []string {
	for _, s := range more {
		if !slices.Contains(list, s) {
			list = append(list, s)
		}
	}
	return list
}

// pacmanFile matches NAME-VERSION-RELEASE-ARCHITECTURE.pkg.tar.zst and captures NAME, the
// only part that can have hyphens.
var pacmanFile = regexp.MustCompile(`\A(.+)(?:-[^-]+){3}\z`)

// snapshotAt returns the URL of an archive as it was at a time.
func snapshotAt(a policy.Archive, at time.Time) string {
	return a.Snapshots + "/" + at.UTC().Format(buildenv.SnapshotForm)
}

// PacmanSnapshots returns the URLs at which a pacman archive may be as it was at a time. One URL follows the
// layout of the Arch Linux Archive, and the other follows the layout of Debian's service.
func PacmanSnapshots(a policy.Archive, architecture string, at time.Time) []string {
	day := at.UTC().Format("2006/01/02")
	return []string{inArchArchive(a, "repos", day, a.Release, "os", architecture), snapshotAt(a, at)}
}

// PacmanPool returns the URL of the directory with all versions of the package called name,
// which must not be empty.
func PacmanPool(a policy.Archive, name string) string {
	return inArchArchive(a, "packages", strings.ToLower(name[:1]), name)
}

// inArchArchive joins names to a path, and returns its URL below the root of the Arch Linux
// Archive. a.Snapshots may be that root or its subdirectory "repos".
func inArchArchive(a policy.Archive, names ...string) string {
	return fetch.URLs([]string{strings.TrimSuffix(a.Snapshots, "/repos")}, path.Join(names...))[0]
}

// WithSnapshots returns a copy of sources with fallback URLs: a source that is in one of
// archives also gets its other [Places], after its own URLs. Archives without snapshots add
// nothing.
func WithSnapshots(sources []attest.Source, archives []policy.Archive, architecture string, seenAt time.Time) []attest.Source {
	sources = slices.Clone(sources)
	for i, s := range sources {
		urls := slices.Clone(s.URLs)
		for _, a := range archives {
			for _, fileURL := range s.URLs {
				file, ok := PathBelow(a, fileURL)
				if !ok || a.Snapshots == "" {
					continue
				}
				urls = appendNew(urls, Places(a, architecture, file, seenAt))
			}
		}
		sources[i].URLs = urls
	}
	return sources
}

// PathBelow returns the path of fileURL relative to one of a's mirrors or dated
// snapshots. It returns false if fileURL is below none of them, or if the path is invalid.
func PathBelow(a policy.Archive, fileURL string) (string, bool) {
	bases := slices.Clone(a.URLs)
	if rest, ok := strings.CutPrefix(fileURL, a.Snapshots+"/"); ok && a.Snapshots != "" {
		snapshot, _, _ := strings.Cut(rest, "/")
		bases = append(bases, a.Snapshots+"/"+snapshot)
	}
	for _, base := range bases {
		if escaped, ok := strings.CutPrefix(fileURL, base+"/"); ok {
			file, err := url.PathUnescape(escaped)
			return file, err == nil && fs.ValidPath(file)
		}
	}
	return "", false
}

// pacmanArchitectures are pacman's names where they differ from Debian's.
var pacmanArchitectures = map[string]string{"amd64": "x86_64", "arm64": "aarch64", "i386": "i686", "armhf": "armv7h"}

// PacmanArchitecture returns pacman's name for one of Debian's architectures.
func PacmanArchitecture(name string) string { return cmp.Or(pacmanArchitectures[name], name) }
