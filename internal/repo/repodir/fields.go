package repodir

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
)

// freeFields are the fields of a Release file, apt's index, that the publisher may set with
// [ParseField], in the order in which they are written.
var freeFields = []string{
	"Origin", "Label", "Version", "Description", "NotAutomatic", "ButAutomaticUpgrades", "Changelogs", "Snapshots",
	SuiteField, CodenameField, ComponentsField,
}

// maxFieldValue limits the value of each of freeFields, in bytes.
const maxFieldValue = 1024

// ParseField reads NAME=VALUE as a field of a Release file that the publisher may choose.
func ParseField(text string) (deb822.Field, error) {
	name, value, found := strings.Cut(text, "=")
	if !found {
		return deb822.Field{}, fmt.Errorf("%.80q is not NAME=VALUE, such as Origin=Example", text)
	}
	i := slices.IndexFunc(freeFields, func(free string) bool { return strings.EqualFold(free, name) })
	if i < 0 {
		return deb822.Field{}, fmt.Errorf("the field %.80q cannot be set; choose one of %s", name, strings.Join(freeFields, ", "))
	}
	if len(value) > maxFieldValue || !utf8.ValidString(value) || strings.ContainsFunc(value, unicode.IsControl) {
		return deb822.Field{}, fmt.Errorf("the value of %s must be one line of text with at most %d bytes", freeFields[i], maxFieldValue)
	}
	f := deb822.Field{Name: freeFields[i], Value: strings.TrimSpace(value)}
	if f.Name == ComponentsField && f.Value != "" && !isComponent(f.Value) {
		return deb822.Field{}, fmt.Errorf("%.80q is not the name of one component, such as stable; "+
			"for several components, use reprepro or aptly with its hook (docs/guides/hooks.md)", f.Value)
	}
	return f, nil
}

// Field returns the value that the publisher has set for a field of the next index, or "".
// It does not apply defaults.
func (r *Repository) Field(name string) string { return r.fields.Get(name) }

// SetField sets a field from [ParseField] or [ParseKeep] for the next index and all later
// ones. An empty value removes the field. An index for rpm stores only the field of
// ParseKeep, and a pacman database stores none.
func (r *Repository) SetField(f deb822.Field) {
	before := r.fields
	r.fields = withField(before, f)
	// Require a new index only if the effective values change, with their defaults applied.
	// apt's header includes the field of ParseKeep, so the comparison also serves for rpm.
	a := apt{r.name()}
	if !slices.Equal(a.header(before), a.header(r.fields)) || !slices.Equal(componentsFor(before), componentsFor(r.fields)) {
		r.changed = true
	}
}

// withField returns a copy of fields with update applied, reduced to freeFields and
// [keepField] (the number of versions to list) in their standard order. It drops empty
// values except for Suite and Codename, where a missing field would default to the index's
// own name.
func withField(fields deb822.Paragraph, update deb822.Field) deb822.Paragraph {
	all := append(deb822.Paragraph{update}, fields...)
	var chosen deb822.Paragraph
	for _, name := range slices.Concat(freeFields, []string{keepField}) {
		f := deb822.Field{Name: name, Value: all.Get(name)}
		if f.Value != "" || isNameField(f) && all.Has(name) {
			chosen = append(chosen, f)
		}
	}
	return chosen
}

// publisherFields extracts the fields that the publisher has set from all, the fields of a
// Release file.
func publisherFields(all deb822.Paragraph) deb822.Paragraph {
	// The Release file lists the components "main" or "main EXTRA", where EXTRA is the
	// component that the publisher has set.
	component := deb822.Field{Name: ComponentsField}
	if name := strings.TrimPrefix(all.Get(ComponentsField), MainComponent+" "); name != MainComponent && isComponent(name) {
		component.Value = name
	}
	fields := withField(all, component)
	// By default Suite and Codename are equal, so equal values are not a setting. If they
	// differ, both are recorded, even an empty one.
	if all.Get(SuiteField) == all.Get(CodenameField) {
		return slices.DeleteFunc(fields, isNameField)
	}
	for _, name := range []string{SuiteField, CodenameField} {
		fields = withField(fields, deb822.Field{Name: name, Value: all.Get(name)})
	}
	return fields
}

func (a apt) readFields(dir string) (deb822.Paragraph, error) {
	all, err := readAllFields(dir)
	return publisherFields(all), err
}

func readAllFields(dir string) (deb822.Paragraph, error) {
	text, err := os.ReadFile(filepath.Join(dir, "Release"))
	if err != nil {
		return nil, err
	}
	return parseAllFields(text)
}

// ParseFields returns the fields of a Release file, or of repomd.xml, that the publisher has chosen.
func ParseFields(index []byte) (deb822.Paragraph, error) {
	if repomd, err := rpmindex.ParseRepomd(index); err == nil {
		return fieldsOfRepomd(repomd), nil
	}
	all, err := parseAllFields(index)
	return publisherFields(all), err
}

func parseAllFields(release []byte) (deb822.Paragraph, error) {
	all, err := deb822.NewReader(bytes.NewReader(release)).Next()
	if err != nil {
		return nil, fmt.Errorf("reading the Release file: %w", err)
	}
	return all, nil
}

func (p pacman) readFields(string) (deb822.Paragraph, error) { return nil, nil }

// asFlags returns the flags of reprosign publish that set these fields.
func asFlags(fields deb822.Paragraph) string {
	var flags []string
	for _, f := range fields {
		if f.Name == keepField {
			flags = append(flags, "--keep "+words.Shell(f.Value))
		} else {
			flags = append(flags, "--field "+words.Shell(f.Name+"="+f.Value))
		}
	}
	return strings.Join(flags, " ")
}
