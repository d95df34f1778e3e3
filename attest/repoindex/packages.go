package repoindex

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/internal/relations"
)

// readPackages streams the entries of a Packages file.
func readPackages(list string, r io.Reader, wanted func(string) bool, each func(Entry) error) error {
	return ReadParagraphs(r, func(p *Paragraph) error {
		if wanted != nil && !wanted(strings.ToLower(p.Get("package"))) {
			return nil
		}
		e, err := p.withRelations()
		if err != nil {
			return err
		}
		return pass(e, list, p.fields[0].line, each)
	})
}

// pass calls each for the entry at a line of a list.
func pass(e Entry, list string, line int, each func(Entry) error) error {
	e.List = list
	if err := each(e); err != nil {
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
		if *to, err = p.oneLine(f, limit); err != nil {
			return Entry{}, malformed("%w", err)
		}
	}
	if len(name) == 0 {
		return Entry{}, malformed("line %d: paragraph has no field Package", p.fields[0].line)
	}
	// Repositories without directories write ./name.
	e := Entry{Name: string(name), Version: string(version), Architecture: string(architecture), File: string(bytes.TrimPrefix(file, []byte("./")))}
	e.checkDebian()
	e.setSource(source)
	e.setSize(size)
	if len(sha512) > 0 && e.SHA512.UnmarshalText(sha512) != nil {
		e.SHA512 = attest.Digest512{}
		e.irregular("SHA512", errors.New("is not 128 hexadecimal digits in lower case"))
	}
	if err := e.setSHA256(sha256); err != nil {
		return Entry{}, malformed("line %d: %w", p.fields[0].line, err)
	}
	return e, nil
}

// withRelations is [Paragraph.Entry] with Relations.
func (p *Paragraph) withRelations() (Entry, error) {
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

// checkDebian notes what is irregular, and changes it to what apt makes of it.
func (e *Entry) checkDebian() {
	e.irregular("name", debianName.check(e.Name))
	e.irregular("version", debianVersion.check(e.Version))
	e.irregular("architecture", architecture.check(e.Architecture))
	e.irregular("file name", checkPath(e.File))
	if e.Irregular != "" && !strings.Contains(e.Name, "/") {
		e.Name = string(toLower([]byte(e.Name)))
	}
	if e.Architecture == "" {
		e.Architecture = "none"
	}
}

// setSource reads "name" or "name (version)". What it does not say is as for the package.
func (e *Entry) setSource(text []byte) {
	e.Source, e.SourceVersion = e.Name, e.Version
	if len(text) == 0 {
		return
	}
	name, rest, versioned := strings.Cut(string(text), " ")
	e.Source = name
	e.irregular("source", debianName.check(name))
	if !versioned {
		return
	}
	version, opened := strings.CutPrefix(strings.TrimLeft(rest, " \t"), "(")
	version, closed := strings.CutSuffix(version, ")")
	if !opened || !closed {
		e.irregular("source", fmt.Errorf("%.80q is not name (version)", text))
		return
	}
	e.SourceVersion = version
	e.irregular("version of the source", debianVersion.check(version))
}

// IrregularSource is for a paragraph of a Sources file what [Entry.Irregular] is for a package.
// It looks at name, version and directory.
func (p *Paragraph) IrregularSource() string {
	var e Entry
	e.irregular("name", debianName.check(p.Get("Package")))
	e.irregular("version", debianVersion.check(p.Get("Version")))
	if directory := path.Clean(p.Get("Directory")); directory != "." {
		e.irregular("directory", checkPath(directory))
	}
	return e.Irregular
}
