package rpmfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
)

// Tags of an rpm's main header from which its index entry is made.
const (
	tagName         = 1000
	tagVersion      = 1001
	tagRelease      = 1002
	tagEpoch        = 1003
	tagSummary      = 1004
	tagDescription  = 1005
	tagBuildTime    = 1006
	tagBuildHost    = 1007
	tagSize         = 1009
	tagVendor       = 1011
	tagLicense      = 1014
	tagPackager     = 1015
	tagGroup        = 1016
	tagURL          = 1020
	tagArchitecture = 1022
	tagFileModes    = 1030
	tagFileFlags    = 1037
	tagSourceRPM    = 1044
	tagIsSource     = 1106
	tagDirIndexes   = 1116
	tagBaseNames    = 1117
	tagDirNames     = 1118
	tagLongSize     = 5009
)

// relationTags has, for each kind of dependency in [rpmindex.RelationKinds], the tags of
// three parallel lists: the names, the versions and the flags.
var relationTags = map[string]struct{ names, versions, flags uint32 }{
	"provides":    {1047, 1113, 1112},
	"requires":    {1049, 1050, 1048},
	"conflicts":   {1054, 1055, 1053},
	"obsoletes":   {1090, 1115, 1114},
	"recommends":  {5046, 5047, 5048},
	"suggests":    {5049, 5050, 5051},
	"supplements": {5052, 5053, 5054},
	"enhances":    {5055, 5056, 5057},
}

// Flags of a relation.
const (
	senseLess    = 1 << 1
	senseGreater = 1 << 2
	senseEqual   = 1 << 3
	// sensePre has the flags of a requirement that installation scripts need: those for
	// posttrans, pretrans, pre and post, and for the old PreReq.
	sensePre = 1<<5 | 1<<6 | 1<<7 | 1<<9 | 1<<10
)

var comparisons = map[uint64]string{
	senseLess:                 "LT",
	senseGreater:              "GT",
	senseEqual:                "EQ",
	senseLess | senseEqual:    "LE",
	senseGreater | senseEqual: "GE",
}

// Bits in the mode and the flags of a file.
const (
	modeType      = 0o170000
	modeDirectory = 0o040000
	flagGhost     = 1 << 6
)

// Limits on the values that are read from one header.
const (
	maxFiles     = 250_000
	maxRelations = 50_000 // of one kind
)

// tagReader reads the tag values of a header. After the first error, it returns only zero
// values.
type tagReader struct {
	entries map[uint32]entry
	data    string
	err     error
}

// readMetadata returns the package metadata in h. The result lacks the fields that describe
// the file, such as its digest. isBinary states whether the lead, the first 96 bytes of the
// file, marks it as a binary package.
func readMetadata(h header, isBinary bool) (rpmindex.Package, error) {
	data, err := readAt(h.data, 0, h.data.Size())
	if err != nil {
		return rpmindex.Package{}, err
	}
	v := &tagReader{entries: map[uint32]entry{}, data: string(data)}
	for _, e := range h.entries {
		if _, isRepeated := v.entries[e.Tag]; isRepeated {
			return rpmindex.Package{}, fmt.Errorf("tag %d is repeated", e.Tag)
		}
		v.entries[e.Tag] = e
	}
	p := rpmindex.Package{
		Name:          v.text(tagName),
		Version:       v.text(tagVersion),
		Release:       v.text(tagRelease),
		Epoch:         uint32(v.number(tagEpoch, typeInt32)),
		Architecture:  v.text(tagArchitecture),
		SourceRPM:     v.text(tagSourceRPM),
		Summary:       v.text(tagSummary),
		Description:   v.text(tagDescription),
		Packager:      v.text(tagPackager),
		URL:           v.text(tagURL),
		License:       v.text(tagLicense),
		Vendor:        v.text(tagVendor),
		Group:         v.text(tagGroup),
		BuildHost:     v.text(tagBuildHost),
		BuildTime:     v.number(tagBuildTime, typeInt32),
		InstalledSize: max(v.number(tagSize, typeInt32), v.number(tagLongSize, typeInt64)),
		Files:         v.files(),
		HeaderStart:   h.start,
		HeaderEnd:     h.end,
	}
	// An empty SOURCERPM does not prove a source package, because some libraries omit it
	// from binary rpms too.
	_, isMarkedAsSource := v.entries[tagIsSource]
	if p.SourceRPM == "" && (isMarkedAsSource || !isBinary) {
		p.Architecture = pkgname.RPMSourceArchitecture // The header has the architecture of the build machine.
	}
	for i, kind := range rpmindex.RelationKinds {
		p.Relations[i] = v.relations(kind)
	}
	return p, v.err
}

func (v *tagReader) relations(kind string) []rpmindex.Relation {
	tags := relationTags[kind]
	names := v.texts(tags.names, maxRelations)
	versions := v.texts(tags.versions, maxRelations)
	flags := v.numbers(tags.flags, typeInt32, maxRelations)
	if len(versions) != len(names) || len(flags) != len(names) {
		v.fail(fmt.Errorf("its lists of %s have different lengths", kind))
		return nil
	}
	var relations []rpmindex.Relation
	for i, name := range names {
		isRequirement := kind == "requires"
		// rpm itself provides these features, so the solver of a client would find no package with them.
		if isRequirement && strings.HasPrefix(name, "rpmlib(") {
			continue
		}
		relations = append(relations, rpmindex.Relation{
			Name:       name,
			Comparison: comparisons[flags[i]&(senseLess|senseGreater|senseEqual)],
			Version:    versions[i],
			IsPre:      isRequirement && flags[i]&sensePre != 0,
		})
	}
	return relations
}

func (v *tagReader) files() []rpmindex.File {
	names := v.texts(tagBaseNames, maxFiles)
	directories := v.texts(tagDirNames, maxFiles)
	dirIndexes := v.numbers(tagDirIndexes, typeInt32, maxFiles)
	modes := v.numbers(tagFileModes, typeInt16, maxFiles)
	flags := v.numbers(tagFileFlags, typeInt32, maxFiles)
	if len(dirIndexes) != len(names) || len(modes) != len(names) || len(flags) != len(names) {
		v.fail(errors.New("its lists of files have different lengths"))
		return nil
	}
	files := make([]rpmindex.File, len(names))
	for i, name := range names {
		if dirIndexes[i] >= uint64(len(directories)) {
			v.fail(fmt.Errorf("the file %.200q has no directory", name))
			return nil
		}
		files[i] = rpmindex.File{Directory: directories[dirIndexes[i]], Name: name, Type: fileType(modes[i], flags[i])}
	}
	return files
}

// fileType returns the type of a file in the index's lists, which is "" for an ordinary
// file. A ghost belongs to the package, but is not in its payload.
func fileType(mode, flags uint64) string {
	switch {
	case mode&modeType == modeDirectory:
		return "dir"
	case flags&flagGhost != 0:
		return "ghost"
	}
	return ""
}

func (v *tagReader) fail(err error) {
	if v.err == nil {
		v.err = err
	}
}

// locateValue returns the entry for tag, and the header's data from its value onward. It returns
// false if the tag is absent or v has an error, and records an error if the entry has more
// than maxCount values or is out of range.
func (v *tagReader) locateValue(tag, maxCount uint32) (e entry, data string, ok bool) {
	e, ok = v.entries[tag]
	switch {
	case !ok || v.err != nil:
		return e, "", false
	case e.Count > maxCount:
		v.fail(fmt.Errorf("tag %d has %d values, at most %d allowed", tag, e.Count, maxCount))
		return e, "", false
	case int64(e.Offset) > int64(len(v.data)):
		v.failAt(tag)
		return e, "", false
	}
	return e, v.data[e.Offset:], true
}

func (v *tagReader) failAt(tag uint32) { v.fail(fmt.Errorf("the value of tag %d is malformed", tag)) }

// text returns the first string of a tag. For a translated text, that is the English text.
func (v *tagReader) text(tag uint32) string {
	const maxLanguages = 1000
	texts := v.texts(tag, maxLanguages)
	if len(texts) == 0 {
		return ""
	}
	return texts[0]
}

func (v *tagReader) texts(tag, maxCount uint32) []string {
	e, data, ok := v.locateValue(tag, maxCount)
	if !ok {
		return nil
	}
	if e.Type != typeString && e.Type != typeStrings && e.Type != typeTranslated {
		v.failAt(tag)
		return nil
	}
	texts := make([]string, e.Count)
	for i := range texts {
		texts[i], data, ok = strings.Cut(data, "\x00")
		if !ok {
			v.failAt(tag)
			return nil
		}
	}
	return texts
}

func (v *tagReader) number(tag, kind uint32) uint64 {
	numbers := v.numbers(tag, kind, 1)
	if len(numbers) == 0 {
		return 0
	}
	return numbers[0]
}

// numberWidths are the sizes of the types of numbers, in bytes.
var numberWidths = map[uint32]int{typeInt16: 2, typeInt32: 4, typeInt64: 8}

func (v *tagReader) numbers(tag, kind, maxCount uint32) []uint64 {
	e, data, ok := v.locateValue(tag, maxCount)
	if !ok {
		return nil
	}
	width := numberWidths[kind]
	if e.Type != kind || int(e.Count)*width > len(data) {
		v.failAt(tag)
		return nil
	}
	numbers := make([]uint64, e.Count)
	for i := range numbers {
		// Widen the big-endian number to 64 bits.
		var padded [8]byte
		copy(padded[len(padded)-width:], data[i*width:])
		numbers[i] = binary.BigEndian.Uint64(padded[:])
	}
	return numbers
}
