package hook

import (
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/reprosign/reprosign/internal/base/webfile"
)

// hashName matches the file names in apt's by-hash directories, which hold package lists
// under their digests.
var hashName = regexp.MustCompile(`^[0-9a-f]{32,128}$`)

// repairModes tries to make the new index in dir and its packages readable for the web
// server, and warns if it cannot. A package may be a hard link into aptly's pool, where its
// mode then changes too, so call repairModes only for a signed index.
func (a *aptly) repairModes(dir string) error {
	names, err := a.indexFiles(dir)
	if err != nil {
		return err
	}
	packages, err := listedFiles(dir)
	if err != nil {
		return err
	}
	// Repair the path to the served symlink too. For a distribution such as stable/updates,
	// it passes through the directory dists/stable.
	servedPath, err := filepath.Rel(a.published, a.served)
	if err != nil {
		return err
	}
	webfile.Repair(a.published, slices.AppendSeq(append(names, servedPath), maps.Keys(packages)), a.warn)
	return nil
}

// indexFiles returns the files below dir that clients download, relative to a.published. It
// recognizes them by their base names, in order to leave out the operator's own files,
// which [aptly.carryOver] may have copied into dir.
func (a *aptly) indexFiles(dir string) ([]string, error) {
	release, err := readRelease(filepath.Join(dir, "Release"))
	if err != nil {
		return nil, err
	}
	known := map[string]bool{"Release": true, inRelease: true, releaseGPG: true, releaseEvidence: true}
	for _, f := range release.Files {
		known[path.Base(f.Name)] = true
	}
	relativeDir, err := filepath.Rel(a.published, dir)
	if err != nil {
		return nil, err
	}
	return webfile.Find(a.published, relativeDir, func(base string) bool { return known[base] || hashName.MatchString(base) }), nil
}
