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

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/operate/box"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

// unpack writes the content of the backup to its place. Nothing can start there meanwhile.
func (r *restore) unpack(ctx context.Context) error {
	in := r.result.Installation
	data := in.DefaultData()
	dirs := map[string]string{settingsArea: in.Public(""), hsmArea: data.HSM, deviceArea: string(data.HSMBackups), signerArea: data.Signer, spoolArea: data.Spool}
	r.progress = progress{Backup: r.manifest.Time, Moved: r.result.Moved}
	if err := r.progress.store(in.Place); err != nil {
		return err
	}
	if err := box.Block(data.Coordinator, "the restore of this installation is unfinished; run the same reprosign restore again"); err != nil {
		return err
	}
	r.Hint("restoring the database and the files")
	m, err := r.read(ctx,
		func(dump io.Reader) error { return loadDatabase(ctx, data.Database(), dump) },
		func(e entry) error { return e.extract(dirs[e.area]) })
	if err != nil {
		return fmt.Errorf("restoring: %w", err)
	}
	if !m.Time.Equal(r.manifest.Time) {
		return errors.New("the backup has changed since it was checked")
	}
	if err := in.Adopt(ctx, setup.Place{Dir: m.Dir}); err != nil {
		return fmt.Errorf("adapting the settings: %w", err)
	}
	// The file that the coordinator had pinned may not be in the backup.
	if err := pin(ctx, in, r.policies); err != nil {
		return err
	}
	if err := in.HandOver(); err != nil {
		return fmt.Errorf("giving the data to the users of the services: %w", err)
	}
	for _, dir := range dirs {
		if err := osfile.IgnoreMissing(syncFilesystem(dir)); err != nil {
			return err
		}
	}
	r.progress.Unpacked = true
	return r.progress.store(in.Place)
}

// extract writes a file below a directory. Only settings can be readable by others, and nothing
// is writable by them.
func (e entry) extract(dir string) error {
	mode := private
	dirMode := privateDir
	if e.area == settingsArea && !strings.HasPrefix(e.path, "private/") {
		mode = e.mode&publicDir | private
		dirMode = publicDir
	}
	if e.area == deviceArea { // everybody may see when the last one was made
		dirMode = publicDir
	}
	if err := durable.InstallDirectory(dir, dirMode); err != nil {
		return err
	}
	root, err := box.OpenState(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := durable.InstallDirectoryIn(root, path.Dir(e.path), dirMode); err != nil {
		return err
	}
	file, err := root.OpenFile(e.path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, e.content)
	// The rebuilder deletes old statements by this time.
	return errors.Join(err, file.Chmod(mode), file.Close(), root.Chtimes(e.path, e.changed, e.changed))
}

// syncFilesystem is much faster than a sync of each file of a spool.
func syncFilesystem(dir string) error {
	file, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer file.Close()
	return unix.Syncfs(int(file.Fd()))
}
