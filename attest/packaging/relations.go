package packaging

import (
	"crypto/sha256"
	"fmt"
	"io"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/internal/relations"
)

// Relations returns a text with the fields by which apt or pacman decide whether and how to
// install a package, such as its dependencies and conflicts (docs/spec/relations.md). kind
// must be [Deb] or [Pacman]. Relations reads the whole file, because the text includes the
// file's SHA-256.
//
// Rebuilders vote on this text as the derived value [attest.DeriveRelations]. A correct
// entry for the package in a repository index gives the same text, so the entry can be
// checked without the package.
func Relations(r io.ReaderAt, size int64, kind string) ([]byte, error) {
	if kind != Deb && kind != Pacman {
		return nil, fmt.Errorf("a file of kind %q has no relations; only %s and %s have", kind, Deb, Pacman)
	}
	d, fields, err := ReadFields(r, size, kind)
	if err != nil {
		return nil, err
	}
	h := sha256.New()
	if _, err := io.CopyN(h, io.NewSectionReader(r, 0, size), size); err != nil {
		return nil, fmt.Errorf("reading the %s package: %w", kind, unexpectedEOF(err))
	}
	file := attest.Digest(h.Sum(nil))
	if kind == Pacman {
		var lists relations.Pacman
		for _, f := range fields {
			lists.AddOwn(f.Name, f.Value)
		}
		return lists.Text(file, d.Name, d.Version, d.Architecture), nil
	}
	var control relations.Deb
	for _, f := range fields {
		control.Set(strings.ToLower(f.Name), []byte(f.Value))
	}
	return control.Text(file), nil
}
