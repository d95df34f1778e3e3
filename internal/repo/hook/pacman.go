package hook

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// A repository has two databases: one with the packages, and one with their file lists too.
const (
	packagesKind = ".db"
	filesKind    = ".files"
)

var kinds = []string{packagesKind, filesKind}

// Notes are files in a version's directory, with one name on each line. They let the next
// call finish an interrupted call.
const (
	obsoleteNote = ".obsolete" // package files to delete once the version is published
	removedNote  = ".removed"  // the arguments of repo-remove
)

// pacman holds the state of one change to a pacman database. Each state of the database is
// stored in a directory of its own, called a version, below the directory .NAME (see
// [versions]). The files that clients download are symlinks into the current version.
type pacman struct {
	*Hook
	*pacmanCall

	versions versions
}

// Pacman runs command, a command line of repo-add or repo-remove, on a copy of the
// database. It gets the result signed, and publishes it. If command names no packages, the
// database is signed with its current content.
func (h *Hook) Pacman(ctx context.Context, command []string) (err error) {
	call, err := parsePacmanCall(command)
	if err != nil {
		return err
	}
	r := &pacman{h, call, versions(filepath.Join(call.dir, "."+call.name))}
	unlock, err := h.lock(ctx, string(r.versions)+".lock")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	if err := r.versions.restoreLinks(); err != nil {
		return err
	}
	// The arguments are the served root, the versions, the name of the index file, its
	// served path, and the function that serves a signed version.
	p := publication{h, filepath.Clean(r.dir), r.versions, r.file(packagesKind), r.served(packagesKind), r.publish}
	// An interrupted call leaves a pending version, which p.resume publishes or discards.
	// If this call repeats an interrupted repo-remove with the same packages, and resume
	// publishes that version, nothing is left to do. So read the pending version first. A
	// missing symlink reads as "".
	repeatsRemove := r.isRepoRemove() && len(r.packages) > 0 && slices.Equal(readNote(r.versions.path(pending, removedNote)), r.packages)
	pendingVersion, _ := os.Readlink(r.versions.path(pending))
	if err := p.resume(ctx); err != nil {
		return err
	}
	if currentVersion, _ := os.Readlink(r.versions.path(current)); repeatsRemove && currentVersion == pendingVersion {
		return nil // repo-remove would fail, because the packages are gone now
	}
	if err := r.checkServed(); err != nil {
		return err
	}
	// Write the new version, get it signed, and publish it.
	date := nextSecond(r.served(packagesKind))
	return p.change(ctx, func(dir string) error {
		if err := r.write(ctx, dir, date); err != nil {
			return err
		}
		// Fail before any package signature changes if the policy has no index for this
		// database.
		if _, err := h.Signer.Find(ctx, filepath.Join(dir, p.index)); err != nil {
			return err
		}
		if err := h.Signer.UpdatePackages(ctx, filepath.Join(dir, p.index), r.dir); err != nil {
			return err
		}
		// Request no signature before the database's date; see nextSecond.
		return h.sleepUntil(ctx, date)
	})
}

// checkServed returns an error if signed versions exist, but the served database and the
// symlink "current" are missing. That happens if the repository was copied without its
// symlinks. The hook would mistake such a copy for a new repository, and get a database
// signed that lacks all earlier packages.
func (r *pacman) checkServed() error {
	database := r.served(packagesKind)
	if osfile.Exists(database) || osfile.NameExists(r.versions.path(current)) || !r.versions.anyHas(r.file(packagesKind)+signatureEnding) {
		return nil
	}
	return failure.Advise(fmt.Errorf("%s is missing, but %s has signed versions of it", database, r.versions),
		"copy the repository again and follow symbolic links (docs/guides/object-store.md); to begin with an empty database, delete %s", r.versions)
}

// file returns the name of the database of the given kind, such as core.db.tar.gz.
func (r *pacman) file(kind string) string { return r.name + kind + r.ending }

// served returns the path at which clients get that database.
func (r *pacman) served(kind string) string { return filepath.Join(r.dir, r.file(kind)) }

// write runs repo-add or repo-remove on a copy of the served databases, and writes both new
// databases and their notes into dir. It skips the tool if the call names no packages.
func (r *pacman) write(ctx context.Context, dir string, date time.Time) (err error) {
	work := filepath.Join(dir, "work")
	if err := webfile.MakeDirectory(work); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	// The suffix .tar keeps the tool from spending time on compression.
	plain := func(kind string) string { return filepath.Join(work, r.name+kind+".tar") }
	if err := r.verifyServed(ctx); err != nil {
		return err
	}
	// Make uncompressed copies of the served databases, for the tool to change.
	for _, kind := range kinds {
		if osfile.Exists(r.served(kind)) {
			if err := r.run(ctx, "bsdtar", "-cf", plain(kind), "@"+r.served(kind)); err != nil {
				return err
			}
		}
	}
	before, err := readEntries(plain(packagesKind))
	if err != nil {
		return err
	}
	if len(r.packages) > 0 {
		if err := r.run(ctx, r.tool, slices.Concat(r.options, []string{plain(packagesKind)}, r.packages)...); err != nil {
			return err
		}
	} else if !osfile.Exists(r.served(packagesKind)) {
		r.Warn("%s does not exist; creating an empty database", r.served(packagesKind))
	}
	after, err := readEntries(plain(packagesKind))
	if err != nil {
		return err
	}
	// Rewrite the tool's output with the new date, and without embedded signatures.
	for _, kind := range kinds {
		if err := r.writeDatabase(ctx, filepath.Join(dir, r.file(kind)), kind, after, plain(kind), date); err != nil {
			return fmt.Errorf("writing %s: %w", r.file(kind), err)
		}
	}
	// Copy the old evidence, which identifies the policy's index for this database. Signing
	// replaces it.
	evidence := r.file(packagesKind) + evidenceEnding
	if err := osfile.IgnoreMissing(copyFile(filepath.Join(r.dir, evidence), filepath.Join(dir, evidence))); err != nil {
		return err
	}
	return r.writeNotes(dir, before, after)
}

func (r *pacman) run(ctx context.Context, program string, args ...string) error {
	return process.Run(ctx, process.Streams{Stdout: r.Stdout, Stderr: r.Stderr}, program, args...)
}

// verifyServed verifies the served database if the call has the option --verify. A database
// that predates the hook has no evidence, and is verified with gpg, as the tool would do.
func (r *pacman) verifyServed(ctx context.Context) error {
	switch database := r.served(packagesKind); {
	case !r.verify || !osfile.Exists(database):
		return nil
	case osfile.Exists(database + evidenceEnding):
		return r.Signer.Verify(ctx, database)
	case osfile.Exists(database + signatureEnding):
		return r.run(ctx, "gpg", "--verify", database+signatureEnding, database)
	default:
		r.Warn("%s has no signature to verify", database)
		return nil
	}
}

// writeNotes writes [obsoleteNote] and [removedNote] into dir, if the call needs them.
// before and after are the database's entries before and after the change.
func (r *pacman) writeNotes(dir string, before, after entries) error {
	notes := map[string][]string{}
	if r.deleteUnlisted {
		listed := after.files()
		for file := range before.files() {
			if !listed[file] {
				notes[obsoleteNote] = append(notes[obsoleteNote], file)
			}
		}
	}
	if r.isRepoRemove() {
		notes[removedNote] = r.packages
	}
	for name, lines := range notes {
		if err := webfile.File(filepath.Join(dir, name), []byte(strings.Join(lines, "\n"))).Write(); err != nil {
			return err
		}
	}
	return nil
}

// readNote returns the lines of the note at path, or none if it cannot be read.
func readNote(path string) []string {
	text, _ := os.ReadFile(path)
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
}

// publicNames maps each file name that clients may request to the name of the corresponding
// file in a version. For example, both core.db and core.db.tar.gz map to core.db.tar.gz.
func (r *pacman) publicNames() map[string]string {
	names := map[string]string{}
	for _, kind := range kinds {
		file := r.file(kind)
		for _, ending := range []string{"", signatureEnding} {
			names[file+ending] = file + ending
			names[r.name+kind+ending] = file + ending
		}
		names[file+evidenceEnding] = file + evidenceEnding
	}
	return names
}

// publish serves the signed version in dir.
func (r *pacman) publish(dir string) error {
	database, err := os.Stat(filepath.Join(dir, r.file(packagesKind)))
	if err != nil {
		return err
	}
	// Give the version's files the modification time of the database, and add symlinks for
	// their short names, such as core.db.
	for name, file := range r.publicNames() {
		if err := touch(database.ModTime(), filepath.Join(dir, file)); err != nil {
			return err
		}
		if name != file {
			if err := durable.ReplaceLink(filepath.Join(dir, name), file); err != nil {
				return err
			}
		}
	}
	r.repairModes(dir)
	if err := r.adopt(); err != nil {
		return err
	}
	// Switch clients to the new version, and only then delete the files that it has made
	// obsolete.
	return r.versions.promote(func() error { return r.removeObsolete(dir) })
}

// repairModes tries to let the web server read the version in dir and the packages that it
// lists, and warns if it cannot.
func (r *pacman) repairModes(dir string) {
	names := webfile.Find(r.dir, filepath.Join("."+r.name, filepath.Base(dir)), func(string) bool { return true })
	for _, file := range signindex.ReadListed(filepath.Join(dir, r.file(packagesKind))) {
		file = filepath.Base(file)
		names = append(names, file, file+signatureEnding)
	}
	webfile.Repair(r.dir, names, r.Warn)
}

// adopt turns all [pacman.publicNames] into symlinks into the current version, so that one
// rename can switch them all. It first links the files that are served now into a new
// version, so that no name changes its content meanwhile.
func (r *pacman) adopt() error {
	target := func(name string) string { return filepath.Join("."+r.name, current, name) }
	var unlinked []string
	for name := range r.publicNames() {
		if to, _ := os.Readlink(filepath.Join(r.dir, name)); to != target(name) {
			unlinked = append(unlinked, name)
		}
	}
	if len(unlinked) == 0 {
		return nil
	}
	dir, err := r.versions.create()
	if err != nil {
		return err
	}
	for name := range r.publicNames() {
		if err := osfile.IgnoreMissing(linkFile(filepath.Join(r.dir, name), filepath.Join(dir, name))); err != nil {
			return err
		}
	}
	if err := durable.ReplaceLink(r.versions.path(current), filepath.Base(dir)); err != nil {
		return err
	}
	for _, name := range unlinked {
		if err := durable.ReplaceLink(filepath.Join(r.dir, name), target(name)); err != nil {
			return err
		}
	}
	return nil
}

// removeObsolete deletes the files that the published version in dir has made obsolete: the
// unlisted package files if the call had --remove, and the database's dangling symlinks.
func (r *pacman) removeObsolete(dir string) error {
	var obsolete []string
	for _, file := range readNote(filepath.Join(dir, obsoleteNote)) {
		file = filepath.Join(r.dir, filepath.Base(file))
		obsolete = append(obsolete, file, file+signatureEnding)
	}
	// Find the symlinks NAME.* that point into the directory of versions, and whose targets
	// no longer exist. An error of ReadDir is returned at the end.
	files, err := os.ReadDir(r.dir)
	for _, f := range files {
		path := filepath.Join(r.dir, f.Name())
		if f.Type() != fs.ModeSymlink || !strings.HasPrefix(f.Name(), r.name+".") || osfile.Exists(path) {
			continue
		}
		if to, _ := os.Readlink(path); strings.HasPrefix(to, "."+r.name+"/") {
			obsolete = append(obsolete, path)
		}
	}
	for _, path := range obsolete {
		if err := osfile.IgnoreMissing(os.Remove(path)); err != nil {
			r.Warn("%v", err) // an error would make every later call fail too
		}
	}
	return err
}
