package archive

import (
	"path"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/fetch"
)

// PublishedFile is a package that a distribution has published, and that a request is to
// reproduce. The request's claim (the list of expected files) has names and digests but no
// URLs, so a rebuilder that wants to compare the file must guess where it is.
type PublishedFile struct {
	Request attest.Request
	Name    string // of the file
	// Made is the date in the package, or zero if it is unknown. Requested is when the
	// release was opened. The package is assumed to have been published between the two.
	Made, Requested time.Time
}

// URLs returns the URLs at which archives may have the file: first all mirrors, then the
// snapshots. It is empty if no archive has packages of this kind.
func (f PublishedFile) URLs(archives []policy.Archive) []string {
	var mirrors, snapshots []string
	sources := f.sourceDirectories(archives)
	for _, a := range archives {
		switch {
		case a.Format == policy.IndexPacman && strings.Contains(f.Name, ".pkg.tar"):
			machine := PacmanArchitecture(f.Request.Architecture)
			mirrors = append(mirrors, fetch.URLs(a.URLs, f.Name)...)
			snapshots = append(snapshots, Places(a, machine, f.Name, f.Requested)...)
		case a.Format == policy.IndexApt && strings.HasSuffix(f.Name, "deb"):
			dirs := appendNew(slices.Clone(sources), f.poolDirectories(a))
			for _, dir := range dirs {
				mirrors = append(mirrors, fetch.URLs(a.URLs, path.Join(dir, f.Name))...)
			}
			// Snapshot services are rate limited, so try only the most likely directory
			// there.
			if a.Snapshots != "" && len(dirs) > 0 {
				snapshots = append(snapshots, fetch.URLs(f.aptSnapshots(a), path.Join(dirs[0], f.Name))...)
			}
		}
	}
	return appendNew(nil, append(mirrors, snapshots...))
}

// sourceDirectories returns a list with the directory in which one of archives has the
// request's .dsc, or nil. The packages are usually in the same directory, even after a
// binary-only rebuild, and also in an archive of debug symbols.
func (f PublishedFile) sourceDirectories(archives []policy.Archive) []string {
	for _, u := range f.sourceURLs() {
		for _, a := range archives {
			if file, ok := PathBelow(a, u); ok {
				return []string{path.Dir(file)}
			}
		}
	}
	return nil
}

// sourceURLs returns the URLs of the .dsc. It ignores the upstream files, which may be in
// another archive.
func (f PublishedFile) sourceURLs() []string {
	for _, s := range f.Request.Recipe.Sources {
		if strings.HasSuffix(s.Name, ".dsc") {
			return s.URLs
		}
	}
	return nil
}

// poolDirectories returns the directories in which Debian's pool layout would put the
// packages of the source. The pool of security updates has an extra directory level, which
// the archive's components may not include.
func (f PublishedFile) poolDirectories(a policy.Archive) []string {
	source := f.Request.Source
	if attest.CheckArtifactName(source) != nil {
		return nil
	}
	// The pool has hello in h/hello, and libfoo in libf/libfoo.
	prefix := source[:1]
	if strings.HasPrefix(source, "lib") && len(source) > len("lib") {
		prefix = source[:len("lib")+1]
	}
	var dirs []string
	for _, component := range a.Components {
		component = strings.TrimSuffix(component, "/debug")
		if strings.HasSuffix(a.Release, "-security") || strings.HasSuffix(a.Release, "/updates") {
			dirs = append(dirs, path.Join("pool/updates", path.Base(component), prefix, source))
		}
		dirs = append(dirs, path.Join("pool", component, prefix, source))
	}
	return dirs
}

// maxUploadDelay limits how long after a package's date the snapshots are searched for it.
const maxUploadDelay = 2 * 365 * 24 * time.Hour

// aptSnapshots returns the URLs of the snapshots that may have the file. The first is the
// snapshot at the request's time. The others follow at doubling intervals after the time at
// which the file was made, or after the snapshot that had the source if that is later.
func (f PublishedFile) aptSnapshots(a policy.Archive) []string {
	dirs := []string{snapshotAt(a, f.Requested)}
	since := f.Made
	// A URL of the .dsc in a snapshot has that snapshot's time as its first directory. For
	// other URLs, parsing the time fails.
	for _, u := range f.sourceURLs() {
		rest, _ := strings.CutPrefix(u, a.Snapshots+"/")
		dir, _, _ := strings.Cut(rest, "/")
		if at, err := time.Parse(buildenv.SnapshotForm, dir); err == nil && at.After(since) {
			since = at
		}
	}
	// The offsets are 0, 1, 2, 4, … days. They stop at maxUploadDelay or at the request's
	// time, and there are none if the starting time is unknown.
	for later := time.Duration(0); !since.IsZero() && later < maxUploadDelay && since.Add(later).Before(f.Requested); later = max(2*later, 24*time.Hour) {
		dirs = append(dirs, snapshotAt(a, since.Add(later)))
	}
	return dirs
}
