package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// unpack writes the content of the backup to its place. Before that, it records its
// progress, so that an interrupted restore can be resumed, and blocks the installation, so
// that no service can start meanwhile.
func (r *restore) unpack(ctx context.Context) error {
	in := r.result.Existing
	r.progress = progress{Backup: r.manifest.Time, Moved: r.result.Moved, Loads: r.Database != "", KeepsFiles: r.keepsFiles}
	if !r.keepsFiles {
		r.progress.Units = r.manifest.Units
	}
	if err := r.progress.store(in.Place); err != nil {
		return err
	}
	if err := in.Block("the restore of this installation is unfinished; run the same reprosign restore again"); err != nil {
		return err
	}
	// If an interrupted call has loaded the database, the files have its new passwords,
	// which the backup would overwrite.
	if !r.keepsFiles && !r.loaded {
		if err := r.unpackFiles(ctx, in); err != nil {
			return err
		}
	}
	if r.replacesDatabase {
		if err := r.replacePrivate(ctx, in); err != nil {
			return err
		}
	}
	if r.progress.Loads {
		if err := r.loadSeparate(ctx, in); err != nil {
			return err
		}
	}
	r.progress.Unpacked = true
	return r.progress.store(in.Place)
}

// unpackFiles extracts the backup's files, loads the database if the coordinator runs it
// itself (a private database), and adapts the configuration to this machine.
func (r *restore) unpackFiles(ctx context.Context, in setup.Existing) error {
	// dirs maps each area, a top directory of the archive, to its destination. The files of
	// other areas are skipped.
	dirs := map[string]string{
		settingsArea: in.Public(""), hsmArea: in.Data.HSM, deviceArea: string(in.Data.HSMBackups), signerArea: in.Data.Signer,
		spoolArea: in.Data.Spool, witnessArea: in.Data.Witness, monitorArea: in.Data.Monitor,
	}
	if in.System() {
		dirs[unitsArea] = setup.UnitDirectory
	}
	// Restore the rebuilder's spool only in a planned move, or together with a private
	// database. Otherwise the log may have continued elsewhere, and the rebuilder may have
	// voted on these tasks since.
	if !r.result.Moved && !in.PrivateDatabase() {
		delete(dirs, spoolArea)
	}
	// A dump for a separate server is loaded later, by loadSeparate.
	load := skipDump
	if in.PrivateDatabase() && !r.progress.Loads {
		load = func(dump io.Reader) error { return loadPrivate(ctx, in.Data.Database(), dump) }
	}
	if err := r.rescueRevocations(in); err != nil {
		return err
	}
	r.Note("restoring the backup")
	err := r.readAgain(ctx, load, func(e entry) error {
		if dir, wanted := dirs[e.area]; wanted {
			return e.extract(dir)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := in.Adopt(ctx, setup.Place{Dir: r.manifest.Dir}, len(r.manifest.Units) > 0); err != nil {
		return fmt.Errorf("adapting the configuration: %w", err)
	}
	closed, err := in.CloseDashboard()
	if err != nil {
		return err
	}
	if closed {
		r.Note("%s", setup.DashboardClosed)
	}
	if in.RunsCoordinator() { // Write the trusted policy again, because its file may not be in the backup.
		if err := pin(in.Place, r.policies); err != nil {
			return err
		}
	}
	if !r.result.Moved {
		if err := r.renewWitness(ctx, in); err != nil {
			return err
		}
	}
	if err := in.HandOver(); err != nil {
		return fmt.Errorf("giving the data to the users of the services: %w", err)
	}
	for _, dir := range dirs {
		if err := osfile.IgnoreMissing(syncFilesystem(dir)); err != nil {
			return err
		}
	}
	return nil
}

func skipDump(io.Reader) error { return nil }

// readAgain makes another pass over the backup after it was checked. It fails if the
// content has changed.
func (r *restore) readAgain(ctx context.Context, database func(io.Reader) error, file func(entry) error) error {
	if _, err := r.read(ctx, database, file); err != nil {
		return fmt.Errorf("restoring: %w", err)
	}
	return nil
}

// extract writes e below dir. Only settings and systemd drop-ins can be readable by other
// users, and no file is writable by them.
func (e entry) extract(dir string) error {
	mode := private
	dirMode := privateDir
	if e.area == unitsArea || e.area == settingsArea && !strings.Contains("/"+e.path, "/private/") {
		// Keep the saved mode, but let only the owner write, and always let the owner read
		// and write.
		mode = e.mode&publicDir | private
		dirMode = publicDir
	}
	if e.area == deviceArea { // any user may list it, to see when the HSM was last backed up
		dirMode = publicDir
	}
	if err := durable.InstallDirectory(dir, dirMode); err != nil {
		return err
	}
	root, err := postgres.OpenState(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	// The parent of private/ has the settings of an additional rebuilder, and must stay
	// readable.
	if above, _, found := strings.Cut(e.path, "/private/"); found {
		if err := durable.InstallDirectoryIn(root, above, publicDir); err != nil {
			return err
		}
	}
	if err := durable.InstallDirectoryIn(root, path.Dir(e.path), dirMode); err != nil {
		return err
	}
	file, err := root.OpenFile(e.path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, e.content)
	// Restore the modification time, which the rebuilder uses to delete old statements.
	return errors.Join(err, file.Chmod(mode), file.Close(), root.Chtimes(e.path, e.changed, e.changed))
}

// syncFilesystem flushes the whole file system that contains dir. That is much faster than
// syncing each file of a spool.
func syncFilesystem(dir string) error {
	file, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer file.Close()
	return unix.Syncfs(int(file.Fd()))
}
