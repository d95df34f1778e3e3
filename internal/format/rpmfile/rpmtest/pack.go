package rpmtest

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Package describes a binary rpm for [Pack].
type Package struct {
	Name         string
	Version      string            // [epoch:]version[-release]; the release is 1 if it is missing
	Architecture string            // noarch if it is empty
	Source       string            // Name if it is empty
	Files        map[string]string // the contents by absolute paths
	// Relations has the dependencies by kind, such as "requires". Pack adds that the package provides itself.
	Relations map[string][]Relation
	// Tags sets further tags of the header, or replaces them. A value is a string, or a list of strings,
	// of uint16 or of uint32. nil removes the tag.
	Tags map[uint32]any
}

// Relation is a dependency as a header stores it.
type Relation struct{ Name, Operator, Version string }

// relationTags has the tags of the names, the flags and the versions for each kind of relation.
var relationTags = map[string][3]uint32{
	"provides": {1047, 1112, 1113}, "requires": {1049, 1048, 1050}, "conflicts": {1054, 1053, 1055}, "obsoletes": {1090, 1114, 1115},
	"recommends": {5046, 5048, 5047}, "suggests": {5049, 5051, 5050}, "supplements": {5052, 5054, 5053}, "enhances": {5055, 5057, 5056},
}

var operatorFlags = map[string]uint32{"<": 2, ">": 4, "=": 8, "<=": 2 | 8, ">=": 4 | 8}

// addRelations sets the tags of one kind of relation.
func addRelations(tags map[uint32]any, kind string, relations []Relation) {
	var names, versions []string
	var flags []uint32
	for _, r := range relations {
		names = append(names, r.Name)
		flags = append(flags, operatorFlags[r.Operator])
		versions = append(versions, r.Version)
	}
	numbers := relationTags[kind]
	maps.Copy(tags, map[uint32]any{numbers[0]: names, numbers[1]: flags, numbers[2]: versions})
}

// FileName returns the name that rpmbuild would give the file.
func (p Package) FileName() string {
	_, version, release := packaging.SplitVersion(p.Version)
	return fmt.Sprintf("%s-%s-%s.%s.rpm", p.Name, version, cmp.Or(release, "1"), cmp.Or(p.Architecture, "noarch"))
}

// Pack returns an unsigned package that rpm can install. Unlike [Build], it runs no
// program, and can write headers that rpmbuild would reject.
func Pack(p Package) []byte {
	epoch, version, release := packaging.SplitVersion(p.Version)
	release = cmp.Or(release, "1")
	payload := payloadOf(p.Files)
	provided := version + "-" + release
	// The numbers are those of rpm's rpmtag.h. By line:
	//
	//   - languages, name, version, release, summary, description
	//   - build time, size, license, operating system, architecture
	//   - source rpm
	//   - payload format, payload compression, algorithm of the file digests
	//   - payload digest and its algorithm
	tags := map[uint32]any{
		100: []string{"C"}, 1000: p.Name, 1001: version, 1002: release, 1004: "Greets", 1005: "Prints a greeting.",
		1006: []uint32{1_700_000_000}, 1009: []uint32{1}, 1014: "Apache-2.0", 1021: "linux", 1022: cmp.Or(p.Architecture, "noarch"),
		1044: fmt.Sprintf("%s-%s-%s.src.rpm", cmp.Or(p.Source, p.Name), version, release),
		1124: "cpio", 1125: "gzip", 5011: []uint32{sha256Algorithm},
		5092: []string{attest.SHA256(payload).String()}, 5093: []uint32{sha256Algorithm},
	}
	if epoch != "" {
		var number uint32
		testkit.Must(fmt.Sscan(epoch, &number))
		// Tag 1003 is the epoch.
		tags[1003] = []uint32{number}
		provided = epoch + ":" + provided
	}
	for kind, relations := range p.Relations {
		addRelations(tags, kind, relations)
	}
	addRelations(tags, "provides", append([]Relation{{p.Name, "=", provided}}, p.Relations["provides"]...))
	maps.Copy(tags, fileTags(p.Files))
	maps.Copy(tags, p.Tags)
	maps.DeleteFunc(tags, func(_ uint32, value any) bool { return value == nil })
	// 63 and 62 are the region tags of the main header and the signature header. The latter
	// holds the SHA-256 of the main header (273) and the size of that header and the
	// payload (1000).
	header := encodeHeader(63, tags)
	signatures := encodeHeader(62, map[uint32]any{273: attest.SHA256(header).String(), 1000: []uint32{uint32(len(header) + len(payload))}})

	// The lead is the fixed start of the file. It begins with the magic number and the
	// format version.
	lead := make([]byte, 96)
	copy(lead, "\xed\xab\xee\xdb\x03")
	lead[77] = 1 // Linux
	lead[79] = 5 // The signatures are in a header.
	return slices.Concat(lead, padded(signatures, 8), header, payload)
}

const (
	sha256Algorithm = 8
	regularFile     = 0o100644
)

// fileTags returns the header tags that list files, all regular and owned by root.
func fileTags(files map[string]string) map[uint32]any {
	if len(files) == 0 {
		return nil
	}
	var directories, names, digests []string
	var sizes, numbers []uint32
	for i, name := range slices.Sorted(maps.Keys(files)) {
		directory, base := path.Split(name)
		directories = append(directories, directory)
		names = append(names, base)
		digests = append(digests, fmt.Sprintf("%x", sha256.Sum256([]byte(files[name]))))
		sizes = append(sizes, uint32(len(files[name])))
		numbers = append(numbers, uint32(i))
	}
	zeros := make([]uint32, len(files))
	root := slices.Repeat([]string{"root"}, len(files))
	// The tags are, in order: sizes, modes, devices, modification times, digests, link
	// targets, flags, users, groups, directory indexes, base names and directory names.
	return map[uint32]any{
		1028: sizes, 1030: slices.Repeat([]uint16{regularFile}, len(files)), 1033: make([]uint16, len(files)), 1034: zeros, 1035: digests,
		1036: make([]string, len(files)), 1037: zeros, 1039: root, 1040: root, 1116: numbers, 1117: names, 1118: directories,
	}
}

// payloadOf returns a gzipped cpio archive of files in the format newc.
func payloadOf(files map[string]string) []byte {
	var archive []byte
	add := func(name string, mode int, content string) {
		// The fields are: magic, inode, mode, user and group, number of links, modification
		// time, size, four device numbers, length of the name, checksum and name.
		archive = fmt.Appendf(archive, "070701%08x%08x%016x%08x%08x%08x%032x%08x%08x%s\x00", len(archive)+1, mode, 0, 1, 0, len(content), 0, len(name)+1, 0, name)
		archive = padded(append(padded(archive, 4), content...), 4)
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		add("."+name, regularFile, files[name])
	}
	add("TRAILER!!!", 0, "")
	var packed bytes.Buffer
	w := testkit.Must(gzip.NewWriterLevel(&packed, gzip.NoCompression))
	testkit.Must(w.Write(archive))
	_ = w.Close() // A buffer takes all bytes.
	return packed.Bytes()
}

// encodeHeader returns an rpm header with tags. Its first entry and the trailer of its data
// have the tag region, and mark the whole header as one unit.
func encodeHeader(region uint32, tags map[uint32]any) []byte {
	var index, data []byte
	for _, tag := range slices.Sorted(maps.Keys(tags)) {
		kind, count, alignment, value := encodeValue(tags[tag])
		data = padded(data, alignment)
		index = appendNumbers(index, tag, kind, uint32(len(data)), count)
		data = append(data, value...)
	}
	const magic, typeBytes, entrySize = "\x8e\xad\xe8\x01\x00\x00\x00\x00", 7, 16
	entries := uint32(len(tags) + 1)
	header := appendNumbers([]byte(magic), entries, uint32(len(data)+entrySize), region, typeBytes, uint32(len(data)), entrySize)
	return appendNumbers(slices.Concat(header, index, data), region, typeBytes, -entries*entrySize, entrySize)
}

// encodeValue returns rpm's type number for value, its number of elements, its alignment in
// bytes, and its encoding.
func encodeValue(value any) (kind, count uint32, alignment int, data []byte) {
	switch value := value.(type) {
	case string:
		return 6, 1, 1, []byte(value + "\x00")
	case []string:
		for _, text := range value {
			data = append(append(data, text...), 0)
		}
		return 8, uint32(len(value)), 1, data
	case []uint16:
		return 3, uint32(len(value)), 2, testkit.Must(binary.Append(nil, binary.BigEndian, value))
	case []uint32:
		return 4, uint32(len(value)), 4, appendNumbers(nil, value...)
	}
	panic(fmt.Sprintf("no header has a value of the type %T", value))
}

func appendNumbers(b []byte, numbers ...uint32) []byte {
	return testkit.Must(binary.Append(b, binary.BigEndian, numbers))
}

func padded(b []byte, alignment int) []byte {
	return append(b, make([]byte, (alignment-len(b)%alignment)%alignment)...)
}
