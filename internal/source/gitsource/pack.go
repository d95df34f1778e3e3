package gitsource

import (
	"bufio"
	"bytes"
	"compress/zlib"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// packMagic begins a pack of version 2. The number of objects follows; see gitformat-pack(5).
const packMagic = "PACK\x00\x00\x00\x02"

// A pack is named COMMIT.pack or COMMIT.history.pack.
const (
	packSuffix    = ".pack"
	historySuffix = ".history"
)

// PackName returns the file name of the pack that holds a commit.
func PackName(commit string) string { return commit + packSuffix }

// IsPackName reports whether this is the name of the pack of some commit, or of its history.
func IsPackName(name string) bool {
	commit, ok := strings.CutSuffix(name, packSuffix)
	return ok && objectID.MatchString(strings.TrimSuffix(commit, historySuffix))
}

// pack is an open Git pack file with the objects of one commit, or of that commit's
// history. The file is untrusted, so the IDs of its objects were computed from their
// contents.
type pack struct {
	name     string
	commit   string
	file     *os.File
	size     int64
	checksum []byte
	objects  []*object // in the order of the file
	byID     map[string]*object
	history  *history // the commit's ancestors and their tags, or nil
}

// object is a Git object. Its pack is nil if it was generated in memory.
type object struct {
	id   string
	kind kind
	size int64
	// The header is at offset in the file, and the compressed content from start to end.
	offset, start, end int64
	pack               *pack
	// data is the content. For a blob in a pack, it is nil until [loader.readBlob] loads it.
	data []byte
	// lfsPointer is true for a blob that looks like a Git LFS pointer.
	lfsPointer bool
	used       bool // the source needs this object, so it is not surplus
}

// readPack scans the pack file at path, computes its object IDs and verifies its checksum.
// It charges the objects to b. The file stays open, and the caller must close it.
func readPack(ctx context.Context, path, commit string, b *budgets) (*pack, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	p := &pack{name: filepath.Base(path), commit: commit, file: file, byID: map[string]*object{}}
	if err := p.scan(ctx, b); err != nil {
		return nil, errors.Join(fmt.Errorf("reading %s: %w", p.name, err), file.Close())
	}
	return p, nil
}

func (p *pack) scan(ctx context.Context, b *budgets) error {
	info, err := p.file.Stat()
	if err != nil {
		return err
	}
	p.size = info.Size()
	if p.size > MaxBytes {
		return malformed("%d bytes, at most %d allowed", p.size, MaxBytes)
	}
	sum := formatOf(p.commit).hash()
	// body is the size of the pack without its trailing checksum.
	body := p.size - int64(sum.Size())
	if body < int64(len(packMagic)) {
		return malformed("not a Git pack")
	}
	source := &packInput{ctx: ctx, r: io.TeeReader(io.NewSectionReader(p.file, 0, body), sum)}
	s := scanner{source: source, in: bufio.NewReaderSize(source, 64<<10), hash: formatOf(p.commit).hash(), buffer: make([]byte, 32<<10)}
	if err := p.scanObjects(&s, b); err != nil {
		if source.fault != nil {
			return source.fault
		}
		return malformed("%w", err)
	}
	if s.offset() != body {
		return malformed("data after the last object")
	}
	p.checksum = make([]byte, sum.Size())
	if _, err := p.file.ReadAt(p.checksum, body); err != nil {
		return err
	}
	if !bytes.Equal(p.checksum, sum.Sum(nil)) {
		return malformed("wrong checksum")
	}
	return nil
}

func (p *pack) scanObjects(s *scanner, b *budgets) error {
	var header [len(packMagic) + 4]byte
	if _, err := io.ReadFull(s.in, header[:]); err != nil || string(header[:len(packMagic)]) != packMagic {
		return errors.New("not a Git pack of version 2")
	}
	count := binary.BigEndian.Uint32(header[len(packMagic):])
	if err := b.objects.spend(int64(count)); err != nil {
		return err
	}
	for i := range count {
		o, err := s.next(b)
		if err != nil {
			return fmt.Errorf("object %d of %d: %w", i+1, count, err)
		}
		if p.byID[o.id] != nil {
			return fmt.Errorf("object %s occurs twice", o.id)
		}
		o.pack = p
		p.byID[o.id] = o
		p.objects = append(p.objects, o)
	}
	return nil
}

// packInput counts the bytes read. It records an I/O error or cancellation in fault, so
// that these are not mistaken for a malformed pack.
type packInput struct {
	ctx   context.Context
	r     io.Reader
	count int64
	fault error
}

// Read implements [io.Reader].
func (in *packInput) Read(b []byte) (int, error) {
	if in.ctx.Err() != nil {
		in.fault = context.Cause(in.ctx)
		return 0, in.fault
	}
	n, err := in.r.Read(b)
	in.count += int64(n)
	if err != nil && !errors.Is(err, io.EOF) {
		in.fault = err
	}
	return n, err
}

// scanner reads the objects of a pack in order.
type scanner struct {
	source *packInput
	// in is an [io.ByteReader], so zlib reads no further than the end of an object.
	in       *bufio.Reader
	inflater inflater
	hash     hash.Hash
	buffer   []byte
}

func (s *scanner) offset() int64 { return s.source.count - int64(s.in.Buffered()) }

// next reads the next object, charges its size to b, and computes its ID.
func (s *scanner) next(b *budgets) (*object, error) {
	o := &object{offset: s.offset()}
	var err error
	if o.kind, o.size, err = readObjectHeader(s.in); err != nil {
		return nil, err
	}
	if err := b.inflated.spend(o.size); err != nil {
		return nil, err
	}
	if o.kind != kindBlob {
		if err := b.metadata.spend(o.size); err != nil {
			return nil, err
		}
	}
	o.start = s.offset()
	content, err := s.inflater.open(s.in)
	if err != nil {
		return nil, err
	}
	s.hash.Reset()
	fmt.Fprintf(s.hash, "%s %d\x00", o.kind, o.size)
	var kept bytes.Buffer
	to := io.Writer(s.hash)
	// Keep the content of commits, trees and tags, and of blobs that are small enough to be
	// Git LFS pointers.
	if o.kind != kindBlob || o.size < maxLFSPointer {
		to = io.MultiWriter(s.hash, &kept)
	}
	// Allow one extra byte, to detect content that is longer than stated.
	n, err := io.CopyBuffer(to, io.LimitReader(content, o.size+1), s.buffer)
	if err != nil {
		return nil, err
	}
	if n != o.size {
		return nil, fmt.Errorf("its content does not have the stated %d bytes", o.size)
	}
	o.end = s.offset()
	if o.kind == kindBlob {
		o.lfsPointer = isLFSPointer(kept.Bytes())
	} else {
		o.data = kept.Bytes()
	}
	o.id, err = sumID(s.hash)
	return o, err
}

// readObjectHeader reads three bits of kind and four bits of size, and then further bits of
// the size as a varint.
func readObjectHeader(in io.ByteReader) (kind, int64, error) {
	first, err := in.ReadByte()
	if err != nil {
		return 0, 0, io.ErrUnexpectedEOF
	}
	k := kind(first >> 4 & 7)
	if k < kindCommit || k > kindTag {
		return 0, 0, errors.New("it is a delta or of an unknown type; only whole objects are allowed")
	}
	var high uint64
	if first&0x80 != 0 {
		if high, err = binary.ReadUvarint(in); err != nil {
			return 0, 0, err
		}
	}
	// Clamp the size to prevent an overflow. The clamped size still exceeds the limit.
	return k, int64(min(high, MaxBytes)<<4) | int64(first&0x0F), nil
}

// inflater reuses one zlib reader for successive objects, because creating a reader takes
// longer than reading a small object.
type inflater struct{ zlib io.Reader }

func (f *inflater) open(r io.Reader) (io.Reader, error) {
	if resetter, ok := f.zlib.(zlib.Resetter); ok {
		return f.zlib, resetter.Reset(r, nil)
	}
	var err error
	f.zlib, err = zlib.NewReader(r)
	return f.zlib, err
}

// open returns the content of the object. It is valid until f is used again.
func (o *object) open(f *inflater) (io.Reader, error) {
	content, err := f.open(io.NewSectionReader(o.pack.file, o.start, o.end-o.start))
	if err != nil {
		return nil, fmt.Errorf("reading %s again: %w", o.pack.name, err)
	}
	return io.LimitReader(content, o.size), nil
}

// use returns the object id of kind k and marks it as used, or fails if the pack lacks it.
// The loader rejects a pack that has unused objects in the end.
func (p *pack) use(id string, k kind) (*object, error) {
	o := p.byID[id]
	if o == nil || o.kind != k {
		return nil, contradiction("%s lacks %s %s", p.name, k, id)
	}
	o.used = true
	return o, nil
}

// uses reports whether the pack has the object id of kind k, and has marked it as used.
func (p *pack) uses(id string, k kind) bool {
	o := p.byID[id]
	return o != nil && o.kind == k && o.used
}
