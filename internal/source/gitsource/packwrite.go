package gitsource

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	// The output of the standard library changes with the version of Go. A test pins this one's.
	"github.com/klauspost/compress/zlib"

	"github.com/reprosign/reprosign/attest"
)

// packLevel is the level of compression in packs.
const packLevel = 6

// packContent is what goes into a pack.
type packContent struct {
	name   string
	format format
	stored []string  // ids of objects in the repository
	made   []*object // further ones, which follow in this order
	limits *budgets
}

// writeCommit writes the pack of a commit into dir. tagObject is the id of a tag object, or empty.
func (r *repository) writeCommit(ctx context.Context, dir, commit, tagObject string) (attest.Source, error) {
	list, err := r.output(ctx, "rev-list", "--objects", "--no-object-names", "--no-walk", commit, "--")
	if err != nil {
		return attest.Source{}, err
	}
	return r.writePack(ctx, dir, packContent{name: PackName(commit), format: formatOf(commit), stored: strings.Fields(list + " " + tagObject), limits: newBudgets()})
}

// writePack writes a pack into dir.
//
// What git pack-objects writes depends on git's version, settings and stored packs. So git only
// lists and prints the objects. They are written in the order of their ids, and without deltas.
func (r *repository) writePack(ctx context.Context, dir string, c packContent) (attest.Source, error) {
	ids := slices.Sorted(slices.Values(c.stored))
	asked := strings.NewReader(strings.Join(ids, "\n"))
	var made bytes.Buffer // as git would print them
	for _, o := range c.made {
		ids = append(ids, o.id)
		fmt.Fprintf(&made, "%s %s %d\n%s\n", o.id, o.kind, o.size, o.data)
	}
	if err := c.limits.objects.spend(int64(len(ids))); err != nil {
		return attest.Source{}, err
	}

	source := attest.Source{Name: c.name}
	file, err := os.Create(filepath.Join(dir, source.Name))
	if err != nil {
		return attest.Source{}, err
	}
	defer file.Close()
	digest := sha256.New()

	objects, printed := io.Pipe()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		printed.CloseWithError(r.run(ctx, asked, printed, nil, "cat-file", "--batch", "--buffer"))
	}()
	err = encodePack(io.MultiWriter(file, digest), c.format, ids, bufio.NewReader(io.MultiReader(objects, &made)), c.limits.inflated)
	_ = objects.Close() // ends git if the pack failed
	<-ended
	if err != nil {
		return attest.Source{}, fmt.Errorf("writing %s: %w", c.name, err)
	}
	digest.Sum(source.SHA256[:0])
	source.Size, err = file.Seek(0, io.SeekCurrent)
	return source, errors.Join(err, file.Close())
}

// encodePack writes a pack of the objects that git cat-file --batch prints for ids.
func encodePack(w io.Writer, f format, ids []string, objects *bufio.Reader, total budget) error {
	sum := f.hash()
	// A bufio.Writer keeps its first error, and Flush returns it.
	out := bufio.NewWriter(io.MultiWriter(w, sum))
	_, _ = out.Write(binary.BigEndian.AppendUint32([]byte(packMagic), uint32(len(ids))))
	deflater, err := zlib.NewWriterLevel(out, packLevel)
	if err != nil {
		return err
	}
	buffer := make([]byte, 64<<10)
	for _, id := range ids {
		k, size, err := readBatchHeader(objects, id)
		if err != nil {
			return err
		}
		if err := total.spend(size); err != nil {
			return err
		}
		_, _ = out.Write(objectHeader(k, size))
		deflater.Reset(out)
		// Full buffers, so that the result cannot depend on how a pipe divides the content.
		for size > 0 {
			part := buffer[:min(size, int64(len(buffer)))]
			if _, err := io.ReadFull(objects, part); err != nil {
				return err
			}
			if _, err := deflater.Write(part); err != nil {
				return err
			}
			size -= int64(len(part))
		}
		if err := deflater.Close(); err != nil {
			return err
		}
		if _, err := objects.Discard(len("\n")); err != nil {
			return err
		}
	}
	if err := out.Flush(); err != nil {
		return err
	}
	_, err = w.Write(sum.Sum(nil))
	return err
}

// readBatchHeader reads the line "ID KIND SIZE" before an object.
func readBatchHeader(objects *bufio.Reader, id string) (kind, int64, error) {
	line, err := objects.ReadString('\n')
	if err != nil {
		return 0, 0, err
	}
	if fields := strings.Fields(line); len(fields) == 3 && fields[0] == id {
		k := slices.Index(kindNames[:], fields[1])
		if size, err := strconv.ParseInt(fields[2], 10, 64); err == nil && k > 0 {
			return kind(k), size, nil
		}
	}
	return 0, 0, fmt.Errorf("git cat-file printed %.200q for object %s", line, id)
}

// objectHeader returns what [readObjectHeader] reads.
func objectHeader(k kind, size int64) []byte {
	first := byte(k)<<4 | byte(size&0x0F)
	if size>>4 == 0 {
		return []byte{first}
	}
	return binary.AppendUvarint([]byte{first | 0x80}, uint64(size>>4))
}
