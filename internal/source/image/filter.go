package image

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"iter"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	archive "github.com/moby/go-archive"
)

const maxName = 255 // bytes of one name in a path, as in Linux's file systems

// filter is an [io.Reader] that sanitizes a layer for [archive.UnpackLayer]. It reads the
// layer's tar stream, and produces a tar stream with only the entries and attributes that
// may reach the disk. It reads an entry only after its consumer has read all of the
// previous entry, so it can check each entry against the current state of the directory.
//
// A whiteout is an entry ".wh.NAME", which deletes NAME of a lower layer. An opaque
// whiteout deletes all that lower layers have in a directory.
type filter struct {
	tree *tree
	in   *tar.Reader
	out  *tar.Writer
	buf  bytes.Buffer // what out has written
	left int64        // bytes of the current file that out still expects
	err  error        // the error that ended the layer, or io.EOF

	written map[string]bool // paths of the entries written to out so far
	removed map[string]bool // directories that this layer has removed, or replaced by something else
}

func newFilter(t *tree, layer io.Reader) *filter {
	f := &filter{tree: t, in: tar.NewReader(layer), written: map[string]bool{}, removed: map[string]bool{}}
	f.out = tar.NewWriter(&f.buf)
	return f
}

// Read implements [io.Reader].
func (f *filter) Read(p []byte) (int, error) {
	for f.buf.Len() == 0 && f.err == nil {
		f.err = f.advance(p)
	}
	if f.buf.Len() == 0 {
		return 0, f.err
	}
	return f.buf.Read(p)
}

// advance writes the next part of the current file to f.out, or else processes the next
// entry. It may overwrite scratch.
func (f *filter) advance(scratch []byte) error {
	if f.left > 0 {
		n, err := io.ReadFull(f.in, scratch[:min(f.left, int64(len(scratch)))])
		if err != nil {
			return unreadable(err)
		}
		f.left -= int64(n)
		_, err = f.out.Write(scratch[:n])
		return err
	}
	h, err := f.in.Next()
	switch {
	case errors.Is(err, io.EOF):
		if err := f.out.Close(); err != nil {
			return err
		}
		return io.EOF
	case err != nil:
		return unreadable(err)
	}
	f.tree.entries++
	if f.tree.entries > maxEntries {
		return refuse("it has more than %d entries", maxEntries)
	}
	return f.filterEntry(h)
}

// filterEntry validates the entry h, and writes its sanitized replacement, if any.
func (f *filter) filterEntry(h *tar.Header) error {
	if h.Typeflag == tar.TypeXGlobalHeader || path.Clean(h.Name) == "." || h.Name == "/" { // skip the root, which the image builder kaniko calls "/"
		return nil
	}
	name, err := localPath(h.Name)
	if err != nil {
		return refuse("entry %.100q %w", h.Name, err)
	}
	if strings.HasPrefix(path.Base(name), archive.WhiteoutPrefix) {
		return f.filterWhiteout(name)
	}
	if err := f.writeParents(name); err != nil {
		return err
	}
	sanitized := &tar.Header{Name: name, Typeflag: h.Typeflag, Mode: plainMode(h.FileInfo().Mode()), ModTime: h.ModTime.Truncate(time.Second)}
	switch h.Typeflag {
	case tar.TypeDir:
		sanitized.Mode = dirMode(h.FileInfo().Mode())
		return f.write(sanitized)
	case tar.TypeReg, tar.TypeGNUSparse: // holes count as content, and are written out
		sanitized.Typeflag = tar.TypeReg
		sanitized.Size = h.Size
	case tar.TypeSymlink: // its target is only text here, and is never followed
		sanitized.Linkname = h.Linkname
		if h.Linkname == "" || len(h.Linkname) > maxPath {
			return refuse("link %.100q: expected a target of 1 to %d bytes", name, maxPath)
		}
	case tar.TypeLink:
		if err := f.resolveHardLink(sanitized, h.Linkname); err != nil {
			return err
		}
	case tar.TypeChar, tar.TypeBlock, tar.TypeFifo: // omit it, but write a whiteout for what a lower layer has there
		sanitized = &tar.Header{Name: path.Join(path.Dir(name), archive.WhiteoutPrefix+path.Base(name)), Typeflag: tar.TypeReg}
	default:
		return refuse("entry %.100q has the unknown type %q", name, h.Typeflag)
	}
	f.recordRemoval(name)
	return f.write(sanitized)
}

// recordRemoval adds name, which is about to be removed or replaced, to f.removed if it is
// a directory.
func (f *filter) recordRemoval(name string) {
	if old, err := f.lstat(name); err == nil && old.IsDir() {
		f.removed[name] = true
	}
}

// localPath returns the cleaned path of an entry, or an error if the path is unsafe or too
// long. Its errors are phrased to follow the entry's name.
func localPath(name string) (string, error) {
	names := strings.Split(path.Clean(name), "/")
	switch {
	case path.IsAbs(name):
		return "", errors.New("has an absolute path")
	case slices.Contains(strings.Split(name, "/"), ".."):
		return "", errors.New(`has ".." in its path, which may leave the image`)
	case len(names) > maxDepth:
		return "", errors.New("is nested too deeply")
	case len(name) > maxPath || slices.ContainsFunc(names, func(n string) bool { return len(n) > maxName }):
		return "", errors.New("has too long a path")
	case strings.Contains("/"+path.Dir(path.Clean(name)), "/"+archive.WhiteoutPrefix):
		return "", errors.New("is below a whiteout")
	}
	return path.Clean(name), nil
}

// filterWhiteout validates the whiteout entry name, and writes it in a form that deletes
// only files of lower layers. It drops a whiteout that is repeated, or whose target this
// layer has already removed or replaced.
func (f *filter) filterWhiteout(name string) error {
	base := path.Base(name)
	target := strings.TrimPrefix(base, archive.WhiteoutPrefix)
	// UnpackLayer would resolve the targets "", "." and ".." to the directory itself or its
	// parent. Of the special names that begin with ".wh..wh.", only the opaque whiteout is
	// allowed.
	if target == "" || target == "." || target == ".." || strings.HasPrefix(base, archive.WhiteoutMetaPrefix) && base != archive.WhiteoutOpaqueDir {
		return refuse("whiteout %.100q names no file in its directory", name)
	}
	for dir := range parents(name) {
		// The image builder umoci also writes whiteouts for the former contents of a
		// directory that is now a symlink.
		if f.removed[dir] {
			return nil
		}
	}
	if err := f.writeParents(name); err != nil {
		return err
	}
	target = path.Join(path.Dir(name), target)
	// This layer has already written target, and UnpackLayer would remove that too. For a
	// directory, use an opaque whiteout instead.
	if f.written[target] {
		if info, err := f.lstat(target); err != nil || !info.IsDir() {
			return nil // target is gone or replaced, so nothing of a lower layer is left
		}
		name = path.Join(target, archive.WhiteoutOpaqueDir)
	} else {
		f.recordRemoval(target)
	}
	if f.written[name] { // a repetition would only make UnpackLayer walk the directory again
		return nil
	}
	return f.write(&tar.Header{Name: name, Typeflag: tar.TypeReg})
}

// resolveHardLink checks that linkname is another file of the image, and sets the target,
// mode and time of link from it.
func (f *filter) resolveHardLink(link *tar.Header, linkname string) error {
	target, err := localPath(strings.TrimPrefix(linkname, "/")) // kaniko writes a leading slash
	if err != nil {
		return refuse("the target of hard link %.100q %w", link.Name, err)
	}
	for dir := range parents(target) {
		if _, err := f.statParent(dir, link.Name); err != nil {
			return err
		}
	}
	info, err := f.lstat(target)
	switch {
	case errors.Is(err, fs.ErrNotExist) || err == nil && (info.IsDir() || target == link.Name):
		return refuse("hard link %.100q leads to %.100q, which is not another file of the image", link.Name, linkname)
	case err != nil:
		return err
	}
	link.Linkname = target
	link.Mode = plainMode(info.Mode())
	link.ModTime = info.ModTime()
	return nil
}

// writeParents writes entries for the parent directories of name that the layer has not
// listed. Otherwise UnpackLayer would let the umask decide their mode, and would remove
// them at a later opaque whiteout.
func (f *filter) writeParents(name string) error {
	for dir := range parents(name) {
		info, err := f.statParent(dir, name)
		switch {
		case err != nil:
		case info == nil:
			err = f.write(&tar.Header{Name: dir, Typeflag: tar.TypeDir, Mode: dirMode(0)})
		case !f.written[dir]:
			err = f.write(&tar.Header{Name: dir, Typeflag: tar.TypeDir, Mode: dirMode(info.Mode())})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// statParent returns the file info of dir, a parent directory of entry, or nil if it does
// not exist. It rejects anything but a directory, including a symlink with any target,
// because container engines disagree on how to resolve that.
func (f *filter) statParent(dir, entry string) (fs.FileInfo, error) {
	info, err := f.lstat(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil //nolint:nilnil // layers need not list directories
	case err != nil:
		return nil, err
	case info.Mode()&fs.ModeSymlink != 0:
		return nil, refuse("entry %.100q leads through the symbolic link %.100q, which may leave the image", entry, dir)
	case !info.IsDir():
		return nil, refuse("entry %.100q leads through the file %.100q", entry, dir)
	}
	return info, nil
}

// lstat calls [os.Lstat] for name in the tree. [filter.statParent] must have accepted all
// parents of name, so that no symlink is followed.
func (f *filter) lstat(name string) (fs.FileInfo, error) {
	return os.Lstat(filepath.Join(f.tree.dir, name))
}

// write charges the entry h to the tree's limits, and writes its header. [filter.advance]
// writes the content later.
func (f *filter) write(h *tar.Header) error {
	for _, size := range []int64{entryBytes, h.Size} {
		if err := f.tree.charge(&f.tree.unpacked, size); err != nil {
			return err
		}
	}
	f.written[h.Name] = true
	if h.Typeflag == tar.TypeDir {
		delete(f.removed, h.Name)
	}
	if err := f.out.WriteHeader(h); err != nil {
		return refuse("entry %.100q is invalid", h.Name)
	}
	f.left = h.Size
	return nil
}

// parents yields the directories above a clean path, the highest first.
func parents(name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := range len(name) {
			if name[i] == '/' && !yield(name[:i]) {
				return
			}
		}
	}
}

// plainMode returns 0755 for an executable file and 0644 otherwise. Everybody gets access,
// because builds do not run as the user that the image was made for.
func plainMode(m fs.FileMode) int64 {
	if m&0o111 != 0 {
		return 0o755
	}
	return 0o644
}

// dirMode returns 01777 for a world-writable directory and 0755 otherwise, so that the
// sandbox can enter every directory.
func dirMode(m fs.FileMode) int64 {
	if m&0o002 != 0 {
		return 0o1777
	}
	return 0o755
}
