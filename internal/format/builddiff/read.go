package builddiff

import (
	"archive/tar"
	"archive/zip"
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/decompress"
)

const (
	arMagic  = "!<arch>\n"
	zipMagic = "PK\x03\x04"
	formats  = "a zip file, a Debian package, or a tar archive that is plain or compressed with gzip, bzip2, xz or zstd"
	// trailer is the name under which data after the end of a tar archive is listed. tar
	// --ignore-zeros unpacks such data.
	trailer = "(data after the end of the archive)"
)

var (
	errNoArchive = errors.New("it is not " + formats)
	errDamagedAr = errors.New("it is a damaged ar archive")
)

// decompressors are chosen by the first bytes of a file.
var decompressors = map[string]func(io.Reader) (io.Reader, error){
	"\x1f\x8b":         decompress.Gzip,
	"BZh":              decompress.Bzip2,
	"\xfd7zXZ\x00":     decompress.Files.XZ,
	"\x28\xb5\x2f\xfd": decompress.Files.Zstd,
}

func beginsWith(file io.ReaderAt, magic string) bool {
	start := make([]byte, len(magic))
	n, _ := file.ReadAt(start, 0) // the format's reader reports any read error later
	return string(start[:n]) == magic
}

// readListing detects the format of file and lists its members. If s is not nil, it also
// samples the content of the members that s selects. It returns errNoArchive for an unknown
// format.
func readListing(ctx context.Context, file *io.SectionReader, s *sampler) (*listing, error) {
	l := &listing{members: map[string]member{}, sampler: s}
	switch {
	case beginsWith(file, zipMagic):
		return l, l.readZip(ctx, file)
	case beginsWith(file, arMagic):
		return l, l.readAr(ctx, file)
	}
	err := l.readTar(ctx, "", file)
	// tar has no reliable magic number. A file is no archive if it does not begin with a
	// valid member.
	noHeader := err == nil || errors.Is(err, tar.ErrHeader) || errors.Is(err, io.ErrUnexpectedEOF)
	if len(l.order) == 0 && noHeader {
		return nil, errNoArchive
	}
	return l, err
}

func decompressed(file *io.SectionReader) (io.Reader, error) {
	content := bufio.NewReader(io.NewSectionReader(file, 0, file.Size()))
	for magic, open := range decompressors {
		if beginsWith(file, magic) {
			return open(content)
		}
	}
	return content, nil
}

// readTar lists the members of a tar archive, with a prefix before each name.
func (l *listing) readTar(ctx context.Context, prefix string, file *io.SectionReader) error {
	plain, err := decompressed(file)
	if err != nil {
		return err
	}
	plain = decompress.Limit(contextReader{ctx, plain}, maxUnpacked)
	archive := tar.NewReader(plain)
	for {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return l.readTrailer(ctx, prefix, plain)
		}
		if err != nil {
			return err
		}
		if err := l.addTarMember(ctx, prefix, h, archive); err != nil {
			return err
		}
	}
}

func (l *listing) addTarMember(ctx context.Context, prefix string, h *tar.Header, content io.Reader) (err error) {
	m := member{
		mode: h.FileInfo().Mode(), attributes: attributesOf(h),
		owner: digestOf(h.Uid, h.Gid, h.Uname, h.Gname), time: h.ModTime.UnixNano(),
	}
	switch h.Typeflag {
	case tar.TypeXGlobalHeader:
		// git archive writes only a comment with the commit id here. Other records change
		// how GNU tar unpacks later members.
		if len(h.PAXRecords) == 1 && h.PAXRecords["comment"] != "" {
			return nil
		}
		return l.add(prefix+"pax_global_header", member{content: digestOf(h.PAXRecords)})
	// A hard link counts as a copy of its target. Which of the two names carries the
	// content depends only on the order of packing.
	case tar.TypeLink:
		target, found := l.members[prefix+withoutDot(h.Linkname)]
		m.content = target.content
		m.mode |= target.mode.Type()
		if !found {
			m.content = digestOf(h.Linkname)
		}
	case tar.TypeSymlink:
		m.content = attest.SHA256([]byte(h.Linkname)) // as in a zip file and in a commit
	case tar.TypeChar, tar.TypeBlock:
		m.content = digestOf(h.Devmajor, h.Devminor)
	default:
		m.content, err = l.hash(ctx, prefix+withoutDot(h.Name), content)
		if err != nil {
			return err
		}
	}
	return l.add(prefix+withoutDot(h.Name), m)
}

// withoutDot removes the ./ that some packers put before every name.
func withoutDot(name string) string {
	if name == "./" {
		return name
	}
	return strings.TrimPrefix(name, "./")
}

// attributesOf returns a digest of the PAX records of h other than paths, size, owner and
// times, or zero if there are none.
func attributesOf(h *tar.Header) attest.Digest {
	records := map[string]string{}
	maps.Copy(records, h.PAXRecords)
	for _, known := range []string{"path", "linkpath", "size", "uid", "gid", "uname", "gname", "mtime", "atime", "ctime"} {
		delete(records, known)
	}
	if len(records) == 0 {
		return attest.Digest{}
	}
	return digestOf(records)
}

// readTrailer adds a pseudo-member for any non-zero data after the end of a tar archive.
func (l *listing) readTrailer(ctx context.Context, prefix string, rest io.Reader) error {
	block := make([]byte, 32<<10)
	for {
		n, err := rest.Read(block)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if data := bytes.TrimLeft(block[:n], "\x00"); len(data) > 0 {
			content, err := l.hash(ctx, prefix+trailer, io.MultiReader(bytes.NewReader(data), rest))
			if err != nil {
				return err
			}
			return l.add(prefix+trailer, member{content: content})
		}
		l.unpacked += int64(n)
		if l.unpacked > maxUnpacked {
			return errTooLarge
		}
		if err != nil {
			return nil //nolint:nilerr // it is io.EOF
		}
	}
}

func (l *listing) readZip(ctx context.Context, file *io.SectionReader) error {
	archive, err := zip.NewReader(file, file.Size())
	if err != nil {
		return err
	}
	for _, f := range archive.File {
		if err := l.addZipMember(ctx, f); err != nil {
			return err
		}
	}
	return nil
}

func (l *listing) addZipMember(ctx context.Context, f *zip.File) error {
	r, err := f.Open()
	if err != nil {
		return err
	}
	defer r.Close()
	content, err := l.hash(ctx, f.Name, r)
	if err != nil {
		return err
	}
	return l.add(f.Name, member{mode: f.Mode(), content: content, time: f.Modified.UnixNano()})
}

// readAr lists a Debian package. The members of its two tar archives are below control/ and data/.
func (l *listing) readAr(ctx context.Context, file *io.SectionReader) error {
	unread := map[string]bool{"control": true, "data": true}
	for m, err := range packaging.ArMembers(file, file.Size()) {
		if err != nil {
			return errDamagedAr
		}
		part, _, isTar := strings.Cut(m.Name, ".tar")
		if isTar && unread[part] {
			unread[part] = false
			err = l.readTar(ctx, part+"/", m.Content)
		} else {
			err = l.addArMember(ctx, m.Name, m.Content)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l *listing) addArMember(ctx context.Context, name string, r io.Reader) error {
	content, err := l.hash(ctx, name, r)
	if err != nil {
		return err
	}
	return l.add(name, member{content: content})
}
