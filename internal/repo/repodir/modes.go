package repodir

import (
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/webfile"
)

// aptFile matches the names of an apt index's Release file, signatures, evidence and lists.
// The hexadecimal names are the lists under by-hash.
var aptFile = regexp.MustCompile(`^(Release|Release\.gpg|InRelease|InRelease\.evidence\.json|Packages|Packages\.gz|[0-9a-f]{64})$`)

// RepairModes fixes the permissions of files that an earlier version or a copy has left
// unreadable for a web server. Call it after the last change, because the next index may
// list a file that was in the pool already.
func (r *Repository) RepairModes(warn webfile.Warn) {
	indexes, err := filepath.Rel(r.dir, r.indexes)
	if err != nil {
		return // locate has joined the two paths
	}
	links := r.writer.links()
	added := map[string]bool{}
	for _, file := range r.change.Added {
		added[path.Base(file)] = true
	}
	// In the directory of indexes, select the files of apt's and rpm's indexes, pacman's
	// databases (the targets in links), the added packages, and the record of replaced lists.
	stored := webfile.Find(r.dir, indexes, func(base string) bool {
		isForRPM := rpmList.MatchString(base) || strings.HasPrefix(base, rpm{}.indexName())
		return aptFile.MatchString(base) || isForRPM || links[base] != "" || added[base] || base == ReplacedLists
	})
	// An interrupted run may have moved some added files already.
	webfile.Repair(r.dir, slices.Concat(stored, r.change.Added, r.servedPackages(), []string{r.unlistedRecord()}), warn)
}

// servedPackages returns the packages that clients may request, and the signature files of
// the listed ones. For apt and rpm, this includes packages that have left the index but are
// still in the pool, the directory of package files. For pacman it does not, because its
// packages are in the top directory, where an unlisted file may belong to the operator.
func (r *Repository) servedPackages() []string {
	var files []string
	listed := make(map[string]bool, len(r.packages))
	// An rpm's path is POOL/BUILT/HEADER-KEY/NAME.rpm, where BUILT is the digest of the
	// file without reprosign's signature. Skip the directories BUILT of listed rpms,
	// because reading them all would take a sixth of a run's time. Their only other content
	// can be a copy of the rpm with an earlier signature, which was repaired while it was
	// listed.
	listedDirs := make(map[string]bool, len(r.packages))
	for _, p := range r.packages {
		files = append(files, p.file)
		listed[p.file] = true
		listedDirs[path.Dir(path.Dir(p.file))] = true
	}
	// The listed files are repaired even if the pool cannot be read.
	stored, _ := r.filesBelow(r.writer.pool(), r.writer.poolDepth(), listedDirs)
	for _, file := range stored {
		if listed[file] {
			continue
		}
		isSignature := listed[strings.TrimSuffix(file, ".sig")]
		isReplaced := r.writer.pool() != "." && r.isPoolFile(file)
		if isSignature || isReplaced {
			files = append(files, file)
		}
	}
	return files
}
