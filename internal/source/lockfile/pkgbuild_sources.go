package lockfile

import (
	"archive/tar"
	"archive/zip"
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"strings"

	"github.com/reprosign/reprosign/internal/format/decompress"
)

// This file finds the lock files of Cargo, Go and npm in the sources of a PKGBUILD.
//
// The publisher chooses among them with [Sources.Choose], and names them in the recipe.
// Rebuilders read the named files from the pinned sources with [Sources.Read], so they all
// give the build the same dependencies.

// Limits of the sources of one PKGBUILD.
const (
	MaxPKGBUILDLocks = 16 // lock files that a recipe names

	maxUnpacked  = 32 << 30  // bytes of one tar archive
	maxKept      = 65_536    // files that are kept in memory
	maxKeptBytes = 256 << 20 // of these together
	maxPath      = 1 << 10   // bytes of a path; longer paths are skipped
)

// Names of the files that are searched for.
const (
	cargoLock     = "Cargo.lock"
	npmLock       = "package-lock.json"
	npmShrinkwrap = "npm-shrinkwrap.json"
	goMod         = "go.mod"
	goSum         = "go.sum"
	// Only the presence of these counts: they show that dependencies are vendored.
	cargoVendored = ".cargo-checksum.json"
	goVendored    = "modules.txt"
)

// Sources holds the lock files of sources, each under the path SOURCE/PATH. The zero value has none.
type Sources struct {
	files memoryFS
	bytes int
	// tops maps each source to its top directory: SOURCE/DIR if one directory holds all its
	// files, and otherwise SOURCE.
	tops map[string]string
}

// AddFile reads the local file at path file, and adds its lock files under the name source.
// The file may be a tar or zip archive, or is itself a lock file if source ends in
// Cargo.lock or package-lock.json. Other files are skipped. If AddFile returns an error, it
// has added nothing.
func (s *Sources) AddFile(ctx context.Context, source, file string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return s.add(source, func(c *scan) error { return c.readFile(ctx, f, info.Size()) })
}

// AddTar adds a source whose content write produces as a tar archive.
func (s *Sources) AddTar(ctx context.Context, source string, write func(context.Context, io.Writer) error) error {
	r, w := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		w.CloseWithError(write(ctx, w))
	}()
	err := s.add(source, func(c *scan) error { return c.readTar(ctx, r) })
	_ = r.Close() // This ends a writer that has more to write.
	<-written
	return err
}

func (s *Sources) add(source string, read func(*scan) error) error {
	c := &scan{source: source, files: memoryFS{}, filesLeft: maxKept - len(s.files), bytesLeft: maxKeptBytes - s.bytes}
	if err := read(c); err != nil {
		return fmt.Errorf("searching source %s for lock files: %w", source, err)
	}
	if s.files == nil {
		s.files = memoryFS{}
		s.tops = map[string]string{}
	}
	maps.Copy(s.files, c.files)
	s.bytes = maxKeptBytes - c.bytesLeft
	s.tops[source] = path.Join(source, c.top)
	return nil
}

// scan reads one source.
type scan struct {
	source               string
	files                memoryFS
	filesLeft, bytesLeft int
	// top is the first element of all paths so far. It is "" before the first path, and "."
	// if the paths have no common directory.
	top string
}

// decoders maps the magic bytes of a compression format to its decompressor.
var decoders = map[string]func(io.Reader) (io.Reader, error){
	"\x1f\x8b":         decompress.Gzip,
	"BZh":              decompress.Bzip2,
	"\xfd7zXZ\x00":     decompress.Files.XZ,
	"\x28\xb5\x2f\xfd": decompress.Files.Zstd,
}

func (c *scan) readFile(ctx context.Context, f *os.File, size int64) error {
	for _, name := range []string{cargoLock, npmLock} {
		if strings.HasSuffix(c.source, name) {
			return c.addMember(name, f)
		}
	}
	r := bufio.NewReader(f)
	if hasAt(r, 0, "PK\x03\x04") {
		return c.readZip(ctx, f, size)
	}
	for magic, decode := range decoders {
		if !hasAt(r, 0, magic) {
			continue
		}
		decoded, err := decode(r)
		if err != nil {
			return err
		}
		r = bufio.NewReader(decoded)
		break
	}
	// A tar archive has its magic bytes at this offset.
	const magicOffset = 257
	if !hasAt(r, magicOffset, "ustar") {
		return nil
	}
	return c.readTar(ctx, r)
}

func hasAt(r *bufio.Reader, offset int, magic string) bool {
	start, err := r.Peek(offset + len(magic))
	return err == nil && string(start[offset:]) == magic
}

func (c *scan) readTar(ctx context.Context, r io.Reader) error {
	archive := tar.NewReader(decompress.Limit(r, maxUnpacked))
	for ctx.Err() == nil {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if h.Typeflag != tar.TypeReg {
			continue
		}
		if err := c.addMember(h.Name, archive); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

func (c *scan) readZip(ctx context.Context, f io.ReaderAt, size int64) error {
	archive, err := zip.NewReader(f, size)
	if err != nil {
		return err
	}
	for _, member := range archive.File {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if !member.Mode().IsRegular() {
			continue
		}
		content, err := member.Open()
		if err != nil {
			return err
		}
		if err := errors.Join(c.addMember(member.Name, content), content.Close()); err != nil {
			return err
		}
	}
	return nil
}

// addMember keeps a regular file of an archive if it is a lock file or a related file, such
// as go.mod.
func (c *scan) addMember(name string, content io.Reader) error {
	name = path.Clean(name)
	if !fs.ValidPath(name) || len(name) > maxPath {
		return nil
	}
	c.updateTop(name)
	var limit int
	switch path.Base(name) {
	case cargoLock, npmLock, npmShrinkwrap, goMod, goSum, "go.work", "go.work.sum":
		limit = MaxText + 1 // one byte too many, so that parsing rejects a larger file
	// The limit stays zero, because only the presence of these files matters.
	case cargoVendored, goVendored:
	default:
		return nil
	}
	data, err := io.ReadAll(io.LimitReader(content, int64(limit)))
	if err != nil {
		return err
	}
	c.filesLeft--
	c.bytesLeft -= len(data)
	if c.filesLeft < 0 || c.bytesLeft < 0 {
		return fmt.Errorf("the sources have more than %d lock files, or more than %d MiB of them", maxKept, maxKeptBytes>>20)
	}
	c.files[c.source+"/"+name] = data
	return nil
}

// updateTop takes the path of a further member into account in c.top. c.top becomes "." if
// the member is in no directory, or in another top directory than the earlier members.
func (c *scan) updateTop(name string) {
	first, _, inDirectory := strings.Cut(name, "/")
	if !inDirectory || c.top != "" && c.top != first {
		first = "."
	}
	c.top = first
}

// memoryFS has files by their paths, and no directories.
type memoryFS map[string][]byte

// Open implements [fs.FS].
func (m memoryFS) Open(name string) (fs.File, error) {
	data, ok := m[name]
	if !ok {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	return memoryFile{bytes.NewReader(data), name}, nil
}

type memoryFile struct {
	*bytes.Reader

	name string
}

// Stat implements [fs.File].
func (f memoryFile) Stat() (fs.FileInfo, error) {
	return (&tar.Header{Name: f.name, Size: f.Size(), Typeflag: tar.TypeReg}).FileInfo(), nil
}

// Close implements [fs.File].
func (memoryFile) Close() error { return nil }
