package repository

import (
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/internal/base/webfile"
)

// aptFile matches the names of the files in the directory of an index for apt.
var aptFile = regexp.MustCompile(`^(Release|Release\.gpg|InRelease|InRelease\.evidence\.json|Packages|Packages\.gz|[0-9a-f]{64})$`)

// RepairModes lets a web server read the files that an earlier version or a copy has left closed. Call it
// after the last change, because the next index may list a file that was in the pool already.
func (r *Repository) RepairModes(warn webfile.Warn) {
	indexes, err := filepath.Rel(r.dir, r.indexes)
	if err != nil {
		return // locate has joined the two paths
	}
	r.ListPoolAhead()
	links := r.writer.links()
	added := map[string]bool{}
	for _, file := range r.change.Added {
		added[path.Base(file)] = true
	}
	stored := webfile.Find(r.dir, indexes, func(base string) bool {
		isForRPM := rpmList.MatchString(base) || strings.HasPrefix(base, rpm{}.index())
		return aptFile.MatchString(base) || isForRPM || links[base] != "" || added[base] || base == replacedLists
	})
	// An interrupted run may have moved some added files already.
	webfile.Repair(r.dir, slices.Concat(stored, r.change.Added, r.servedPackages(), []string{r.unlistedRecord()}), warn)
}

// ListPoolAhead begins to list the pool for [Repository.RepairModes], in another goroutine. That takes long for
// rpm, which has two directories for each package. A file that enters the pool later is listed by the next
// index, or has the right mode already.
func (r *Repository) ListPoolAhead() {
	if r.awaitPool != nil {
		return
	}
	pool := &Repository{dir: r.dir, writer: r.writer} // The caller goes on changing r.
	r.awaitPool = sync.OnceValue(func() []string {
		stored, _ := pool.poolFiles() // The listed files are repaired even if the pool cannot be read.
		return stored
	})
	go r.awaitPool()
}

// servedPackages returns the packages that clients may ask for, and their signatures. For apt and rpm, these
// include the replaced packages. pacman's packages lie in the top directory, where an unlisted file may
// be the operator's.
func (r *Repository) servedPackages() []string {
	var files []string
	listed := make(map[string]bool, len(r.packages))
	for _, p := range r.packages {
		files = append(files, p.file)
		listed[p.file] = true
	}
	for _, file := range r.awaitPool() {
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
