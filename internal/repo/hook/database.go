package hook

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
)

// entries maps the directory of each package in a pacman database to the text of its
// description.
type entries map[string]string

var (
	// signatureField matches a signature that is embedded in an entry. pacman does not
	// check the digest of such a package, so the signer refuses these entries. Without the
	// field, pacman downloads the signature beside the package.
	signatureField = regexp.MustCompile(`(?m)^%PGPSIG%\n(.+\n)*\n?`)
	filenameField  = regexp.MustCompile(`(?m)^%FILENAME%\n(.+)$`)
)

// readEntries reads the entries of an uncompressed database, and strips their embedded
// signatures. A missing database is empty.
func readEntries(database string) (entries, error) {
	all := entries{}
	err := eachMember(database, func(entry, file string, _ int64, content io.Reader) error {
		if file != "desc" && file != "depends" { // old versions of repo-add wrote both
			return nil
		}
		text, err := io.ReadAll(content)
		all[entry] += string(signatureField.ReplaceAll(text, nil))
		return err
	})
	return all, err
}

// files returns the names of the package files.
func (e entries) files() map[string]bool {
	files := map[string]bool{}
	for _, text := range e {
		if found := filenameField.FindStringSubmatch(text); found != nil {
			files[found[1]] = true
		}
	}
	return files
}

// eachMember calls visit for each regular file in the uncompressed tar archive database,
// with its directory as entry and its base name as file. A missing archive is empty.
func eachMember(database string, visit func(entry, file string, size int64, content io.Reader) error) error {
	f, err := os.Open(database)
	if err != nil {
		return osfile.IgnoreMissing(err)
	}
	defer f.Close()
	for archive := tar.NewReader(bufio.NewReader(f)); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && h.Typeflag == tar.TypeReg {
			name := path.Clean(h.Name)
			err = visit(path.Dir(name), path.Base(name), h.Size, archive)
		}
		if err != nil {
			return fmt.Errorf("reading %s: %w", path.Base(database), err)
		}
	}
}

// writeDatabase writes a pacman database with the entries in packages to the path target.
// kind is [packagesKind] or [filesKind]. A files database also lists the files in each
// package; these lists come from uncompressed, the path of the archive that repo-add or
// repo-remove wrote.
//
// Every member gets date as its time, so that two databases with the same packages still
// differ. The signer does not sign the same bytes again after another index, but a
// repository must be able to return to an earlier state.
func (r *pacman) writeDatabase(ctx context.Context, target, kind string, packages entries, uncompressed string, date time.Time) error {
	if len(packages) == 0 {
		return errors.Join(writeFile(target, func(w io.Writer) error { return writeEmpty(w, date) }), touch(date, target))
	}
	dated := uncompressed + ".dated"
	err := writeFile(dated, func(w io.Writer) error {
		d := database{tar.NewWriter(w), date, maps.Clone(packages)}
		if kind == filesKind {
			if err := d.addFileLists(uncompressed); err != nil {
				return err
			}
			if len(d.remaining) > 0 {
				r.Warn("%s has no file lists of %d packages; add these again to complete it", r.file(kind), len(d.remaining))
			}
		}
		return d.finish(kind)
	})
	if err != nil {
		return err
	}
	// Compress the archive by the suffix of target (-a); "@" makes bsdtar copy an archive's
	// members. bsdtar supports every compression suffix that repo-add does.
	if err := r.run(ctx, "bsdtar", "--format", "ustar", "-caf", target, "@"+dated); err != nil {
		return err
	}
	f, err := os.Open(target)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close(), touch(date, target))
}

// writeEmpty writes a database without packages. repo-add would reject any member in it, so
// the date goes into a gzip header. That works for any file name suffix, because all
// readers detect the format from the content.
func writeEmpty(w io.Writer, date time.Time) error {
	z := gzip.NewWriter(w)
	z.ModTime = date
	return errors.Join(tar.NewWriter(z).Close(), z.Close())
}

func writeFile(path string, write func(io.Writer) error) error {
	file := webfile.File(path, nil)
	file.Fill = func(f *os.File) error {
		w := bufio.NewWriter(f)
		return errors.Join(write(w), w.Flush())
	}
	return file.Write()
}

// database writes the tar archive of a pacman database.
type database struct {
	archive   *tar.Writer
	date      time.Time
	remaining entries // not written yet
}

// addFileLists writes each remaining entry for which archive has a file list, together with
// that list. It skips other file lists, because the signer requires the same packages in
// both databases, which repo-add does not ensure.
func (d database) addFileLists(archive string) error {
	return eachMember(archive, func(entry, file string, size int64, content io.Reader) error {
		if _, listed := d.remaining[entry]; !listed || file != "files" {
			return nil
		}
		return errors.Join(d.writeDesc(entry), d.add(entry+"/files", size, content))
	})
}

// finish writes the remaining entries, with empty file lists if kind is filesKind, and
// closes the archive.
func (d database) finish(kind string) error {
	const noFiles = "%FILES%\n"
	for _, entry := range slices.Sorted(maps.Keys(d.remaining)) {
		err := d.writeDesc(entry)
		if err == nil && kind == filesKind {
			err = d.add(entry+"/files", int64(len(noFiles)), strings.NewReader(noFiles))
		}
		if err != nil {
			return err
		}
	}
	return d.archive.Close()
}

// maxDirectory is the length of the longest directory name that fits into a ustar header. A
// longer directory gets no header, which readers do not need.
const maxDirectory = 99

// writeDesc writes the directory and the description of entry, and removes entry from
// d.remaining.
func (d database) writeDesc(entry string) error {
	text := d.remaining[entry]
	delete(d.remaining, entry)
	if len(entry) <= maxDirectory {
		if err := d.archive.WriteHeader(&tar.Header{Format: tar.FormatUSTAR, Typeflag: tar.TypeDir, Name: entry + "/", Mode: 0o755, ModTime: d.date}); err != nil {
			return err
		}
	}
	return d.add(entry+"/desc", int64(len(text)), strings.NewReader(text))
}

func (d database) add(name string, size int64, content io.Reader) error {
	if err := d.archive.WriteHeader(&tar.Header{Format: tar.FormatUSTAR, Name: name, Mode: 0o644, Size: size, ModTime: d.date}); err != nil {
		return err
	}
	_, err := io.Copy(d.archive, content)
	return err
}
