package repoindex

import (
	"bytes"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/reprosign/reprosign/attest/internal/relations"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// readPackages calls visit for the entries of the uncompressed Packages file r, whose name
// is list. If wanted is not nil, readPackages calls it with each package's name in lower
// case, and skips the entry if the result is false.
func readPackages(list string, r io.Reader, wanted func(string) bool, visit func(Entry) error) error {
	return ReadParagraphs(r, func(p *Paragraph) error {
		if wanted != nil && !wanted(strings.ToLower(p.Get("package"))) {
			return nil
		}
		e, err := p.entryWithRelations()
		if err != nil {
			return err
		}
		return passEntry(e, list, p.fields[0].line, visit)
	})
}

// passEntry sets e.List and calls visit for e. It adds the entry's line and name to an
// error.
func passEntry(e Entry, list string, line int, visit func(Entry) error) error {
	e.List = list
	if err := visit(e); err != nil {
		return fmt.Errorf("line %d, package %.80q: %w", line, e.Name, err)
	}
	return nil
}

// Entry returns the package that a paragraph of a Packages file describes, without List and
// Relations. Errors wrap [ErrMalformed] and name a line.
func (p *Paragraph) Entry() (Entry, error) {
	var name, version, architecture, source, file, size, sha256, sha512 []byte
	for _, f := range p.fields {
		var to *[]byte
		limit := maxWord
		switch f.name {
		case "package":
			to = &name
		case "version":
			to = &version
		case "architecture":
			to = &architecture
		case "source":
			to = &source
		case "filename":
			to, limit = &file, maxPath
		case "size":
			to = &size
		case "sha256":
			to = &sha256
		case "sha512":
			to = &sha512
		default:
			continue
		}
		var err error
		*to, err = p.oneLineValue(f, limit)
		if err != nil {
			return Entry{}, malformed("%w", err)
		}
	}
	if len(name) == 0 {
		return Entry{}, malformed("line %d: paragraph has no field Package", p.fields[0].line)
	}
	file = bytes.TrimPrefix(file, []byte("./")) // repositories without directories write ./name
	e := Entry{Name: string(name), Version: string(version), Architecture: string(architecture), File: string(file)}
	e.markDebianIrregularities()
	e.setSource(source)
	e.markAmbiguousName()
	e.setSize(size)
	e.setSHA512(sha512)
	if err := e.setSHA256(sha256); err != nil {
		return Entry{}, malformed("line %d: %w", p.fields[0].line, err)
	}
	return e, nil
}

// entryWithRelations is like [Paragraph.Entry], but also sets Relations.
func (p *Paragraph) entryWithRelations() (Entry, error) {
	e, err := p.Entry()
	if err != nil {
		return e, err
	}
	var fields relations.Deb
	for _, f := range p.fields {
		fields.Set(f.name, p.text[f.begin:f.end])
	}
	e.Relations = string(fields.Text(e.SHA256))
	return e, nil
}

// markDebianIrregularities marks the entry as irregular (see [Entry.Irregular]) if its
// name, version, architecture or file name is invalid. To match what apt would use, it then
// converts an irregular entry's name to lower case unless the name has a slash, and
// replaces a missing architecture with "none".
func (e *Entry) markDebianIrregularities() {
	e.markIrregular("name", underscoredName.checkWord(e.Name))
	e.markIrregular("version", debianVersion.checkWord(e.Version))
	e.markIrregular("architecture", architecture.checkWord(e.Architecture))
	e.markIrregular("file name", checkPath(e.File))
	if e.Irregular != "" && !strings.Contains(e.Name, "/") {
		e.Name = string(toLower([]byte(e.Name)))
	}
	if e.Architecture == "" {
		e.Architecture = "none"
	}
}

// markAmbiguousName marks the entry as irregular if its name or source has an underscore,
// and its file name could therefore be mistaken for that of another package.
func (e *Entry) markAmbiguousName() {
	p := pkgname.Package{
		Kind: "deb", Name: e.Name, Version: e.Version, Architecture: e.Architecture, Source: e.Source, SourceVersion: e.SourceVersion,
	}
	if p.HasUnderscore() {
		e.markIrregular("name or source has the character '_', so", p.CheckUnambiguous(path.Base(e.File)))
	}
}

// setSource reads the field Source, which is "name" or "name (version)". If the field leaves out the
// name or the version, the source has the name or the version of the package.
func (e *Entry) setSource(text []byte) {
	e.Source, e.SourceVersion = e.Name, e.Version
	if len(text) == 0 {
		return
	}
	name, rest, versioned := strings.Cut(string(text), " ")
	e.Source = name
	e.markIrregular("source", underscoredName.checkWord(name))
	if !versioned {
		return
	}
	version, opened := strings.CutPrefix(strings.TrimLeft(rest, " \t"), "(")
	version, closed := strings.CutSuffix(version, ")")
	if !opened || !closed {
		e.markIrregular("source", fmt.Errorf("%.80q is not name (version)", text))
		return
	}
	e.SourceVersion = version
	e.markIrregular("version of the source", debianVersion.checkWord(version))
}

// IrregularSource checks the name, the version and the directory in a paragraph of a
// Sources file. It returns the reason why one of them is invalid, or "", like
// [Entry.Irregular] for a package.
func (p *Paragraph) IrregularSource() string {
	var e Entry
	e.markIrregular("name", debianName.checkWord(p.Get("Package")))
	e.markIrregular("version", debianVersion.checkWord(p.Get("Version")))
	if directory := path.Clean(p.Get("Directory")); directory != "." {
		e.markIrregular("directory", checkPath(directory))
	}
	return e.Irregular
}
