package localbuild

import (
	"archive/tar"
	"archive/zip"
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/pure/decompress"
)

// Larger archives get no advice.
const (
	maxMembers  = 1 << 18
	maxUnpacked = 4 << 30 // bytes
)

var errTooLarge = errors.New("the archive is too large to compare")

// member is what the setting normalize keeps of a member of an archive.
type member struct {
	mode    fs.FileMode // the type, and whether the owner may run it
	content attest.Digest
}

// listing has the members of an archive by the digests of their names, which can be long.
type listing struct {
	members map[attest.Digest]member
	size    int64
}

// sameMembers reports whether two files are tar or zip archives that differ at most in metadata.
func sameMembers(ctx context.Context, first, second string) bool {
	a := listing{members: map[attest.Digest]member{}}
	b := listing{members: map[attest.Digest]member{}}
	return a.read(ctx, first) == nil && b.read(ctx, second) == nil && len(a.members) > 0 && maps.Equal(a.members, b.members)
}

// decompressors are chosen by the first bytes of a file.
var decompressors = map[string]func(io.Reader) (io.Reader, error){
	"\x1f\x8b":         decompress.Gzip,
	"BZh":              decompress.Bzip2,
	"\xfd7zXZ\x00":     decompress.Files.XZ,
	"\x28\xb5\x2f\xfd": decompress.Files.Zstd,
}

func (l *listing) read(ctx context.Context, name string) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	buffered := bufio.NewReader(file)
	start, err := buffered.Peek(8)
	if err != nil {
		return err
	}
	if bytes.HasPrefix(start, []byte("PK\x03\x04")) {
		return l.readZip(ctx, name)
	}
	for magic, open := range decompressors {
		if bytes.HasPrefix(start, []byte(magic)) {
			plain, err := open(buffered)
			if err != nil {
				return err
			}
			return l.readTar(ctx, plain)
		}
	}
	return l.readTar(ctx, buffered)
}

func (l *listing) readTar(ctx context.Context, r io.Reader) error {
	archive := tar.NewReader(decompress.Limit(r, maxUnpacked))
	for {
		h, err := archive.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
		case h.Typeflag == tar.TypeLink: // the order decides which of the names has the content
			err = l.set(h.Name, l.members[attest.SHA256([]byte(h.Linkname))])
		case h.Typeflag == tar.TypeSymlink:
			err = l.set(h.Name, member{fs.ModeSymlink, attest.SHA256([]byte(h.Linkname))})
		case h.Typeflag != tar.TypeXGlobalHeader:
			err = l.add(h.Name, h.FileInfo().Mode(), archive)
		}
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
	}
}

func (l *listing) readZip(ctx context.Context, name string) error {
	archive, err := zip.OpenReader(name)
	if err != nil {
		return err
	}
	defer archive.Close()
	for _, f := range archive.File {
		content, err := f.Open()
		if err != nil {
			return err
		}
		if err := cmp.Or(l.add(f.Name, f.Mode(), content), content.Close(), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

func (l *listing) add(name string, mode fs.FileMode, content io.Reader) error {
	digest, size, err := osfile.ReadDigest(decompress.Limit(content, maxUnpacked-l.size))
	if err != nil {
		return err
	}
	l.size += size
	return l.set(name, member{mode & (fs.ModeType | 0o100), digest})
}

func (l *listing) set(name string, m member) error {
	if len(l.members) == maxMembers {
		return errTooLarge
	}
	l.members[attest.SHA256([]byte(name))] = m
	return nil
}
