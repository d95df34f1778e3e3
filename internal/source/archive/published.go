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

// PublishedFile is a package that a request claims. A claim has names and digests, but no URLs.
type PublishedFile struct {
	Request attest.Request
	Name    string // of the file
	// Made is the date in the package, and Requested is when its release was opened. It was
	// published between the two. Made may be zero.
	Made, Requested time.Time
}

// URLs returns where some archives may have the file: on the mirrors of all, then in their
// snapshots. It is empty if none has packages of this kind.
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
			// Snapshot services limit requests, so they are asked for the likeliest directory alone.
			if a.Snapshots != "" && len(dirs) > 0 {
				snapshots = append(snapshots, fetch.URLs(f.aptSnapshots(a), path.Join(dirs[0], f.Name))...)
			}
		}
	}
	return appendNew(nil, append(mirrors, snapshots...))
}

// sourceDirectories returns where archives have the request's source. Its packages are usually beside it,
// even after a binary-only rebuild. An archive of debug symbols has its packages in the same place.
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

// sourceURLs returns the URLs of the .dsc. Upstream's files may be in another archive.
func (f PublishedFile) sourceURLs() []string {
	for _, s := range f.Request.Recipe.Sources {
		if strings.HasSuffix(s.Name, ".dsc") {
			return s.URLs
		}
	}
	return nil
}

// poolDirectories returns where Debian's layout has the packages of the source. Epochs are in no
// file name. The pool of security updates has one more directory, which its components may not name.
func (f PublishedFile) poolDirectories(a policy.Archive) []string {
	source := f.Request.Source
	if attest.CheckArtifactName(source) != nil {
		return nil
	}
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

// maxUploadDelay is how long after its date a package is looked for in snapshots.
const maxUploadDelay = 2 * 365 * 24 * time.Hour

// aptSnapshots returns the snapshots that may have the file. The first is the snapshot at the request's time.
// Others follow at growing distances after the snapshot that had the source, or after the file was made.
func (f PublishedFile) aptSnapshots(a policy.Archive) []string {
	dirs := []string{snapshotAt(a, f.Requested)}
	since := f.Made
	for _, u := range f.sourceURLs() {
		rest, _ := strings.CutPrefix(u, a.Snapshots+"/")
		dir, _, _ := strings.Cut(rest, "/")
		if at, err := time.Parse(buildenv.SnapshotForm, dir); err == nil && at.After(since) {
			since = at
		}
	}
	for later := time.Duration(0); !since.IsZero() && later < maxUploadDelay && since.Add(later).Before(f.Requested); later = max(2*later, 24*time.Hour) {
		dirs = append(dirs, snapshotAt(a, since.Add(later)))
	}
	return dirs
}
