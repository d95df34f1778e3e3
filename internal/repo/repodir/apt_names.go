package repodir

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/deb822"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// These fields of a Release file, apt's index, hold the names that follow the URL in a
// client's sources.list. In "deb URL stable main", stable is the Suite or the Codename, and
// main is one of the Components.
const (
	SuiteField      = "Suite"
	CodenameField   = "Codename"
	ComponentsField = "Components"
)

// directoryField is a field of the Release file that names the index's own directory below
// dists, if that name differs from the Codename. Clients may reach an index under two
// names, its Suite and its Codename, one of which is a symlink to the other. A copy of the
// repository from an object store has two real directories instead, and only this field
// shows which one is the index's own.
const directoryField = "X-Reprosign-Directory"

// MainComponent is in every index, even if the publisher chose an additional component. The
// policy has no components, so the sources.list lines that reprosign trust export prints
// can name only this one.
const MainComponent = "main"

// directoryName matches the names of components and distributions that may be used as
// directory names.
var directoryName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_+.~-]{0,127}$`)

// isComponent reports whether name is valid for a component, and collides with no other
// entry in an index's directory.
func isComponent(name string) bool {
	return directoryName.MatchString(name) && !aptFile.MatchString(name) && name != ReplacedLists && name != byHash
}

// componentsFor returns the components of an index: main, and the additional component that
// the publisher has set in fields, if any. Both list the same packages.
func componentsFor(fields deb822.Paragraph) []string {
	return slices.Compact([]string{MainComponent, cmp.Or(fields.Get(ComponentsField), MainComponent)})
}

// hasOwnComponents reports whether a Release file has components as this package writes
// them: first main, and then at most one more, with the same files as main.
func hasOwnComponents(release *repoindex.Release) bool {
	components := release.Components
	if len(components) == 0 || len(components) > 2 || components[0] != MainComponent {
		return false
	}
	return slices.Equal(filesOf(release, MainComponent), filesOf(release, components[len(components)-1]))
}

// TwinOfMain returns the additional component of the Release file index, which lists the
// same packages as main. It returns "" if there is none, or if the file does not have the
// form that this package writes.
func TwinOfMain(index []byte) string {
	release, err := repoindex.ParseRelease(index)
	if err != nil || !hasOwnForm(release) || len(release.Components) == 1 {
		return ""
	}
	return release.Components[1]
}

// filesOf returns the files of a component, with their paths below it.
func filesOf(release *repoindex.Release, component string) (files []repoindex.File) {
	for _, f := range release.Files {
		if name, isBelow := strings.CutPrefix(f.Name, component+"/"); isBelow {
			f.Name = name
			files = append(files, f)
		}
	}
	return files
}

func isNameField(f deb822.Field) bool { return f.Name == SuiteField || f.Name == CodenameField }

// nameIn returns the value of field, which is Suite or Codename, in fields. It defaults to
// a.suite, and is empty if the publisher has removed the field.
func (a apt) nameIn(fields deb822.Paragraph, field string) string {
	if fields.Has(field) {
		return fields.Get(field)
	}
	return a.suite
}

// FieldsUnder returns the fields of an earlier index that carry over to the next index,
// which the policy calls name. It drops Suite and Codename if neither equals name, as
// happens when the policy renames the index.
func FieldsUnder(name string, fields deb822.Paragraph) deb822.Paragraph {
	if fields.Get(SuiteField) == name || fields.Get(CodenameField) == name {
		return fields
	}
	return slices.DeleteFunc(slices.Clone(fields), isNameField)
}

// header returns the fields that precede Date in a Release file: the publisher's fields
// except Components, with defaults for Suite and Codename, and directoryField if it is
// needed.
func (a apt) header(fields deb822.Paragraph) deb822.Paragraph {
	header := slices.DeleteFunc(slices.Clone(fields), func(f deb822.Field) bool { return isNameField(f) || f.Name == ComponentsField })
	for _, field := range []string{SuiteField, CodenameField} {
		if name := a.nameIn(fields, field); name != "" {
			header = append(header, deb822.Field{Name: field, Value: name})
		}
	}
	if header.Get(CodenameField) != a.suite {
		header = append(header, deb822.Field{Name: directoryField, Value: a.suite})
	}
	return header
}

// name returns the name that was passed to [Open] for an apt or pacman index. It derives it
// from the directory r.indexes, which has that name with a leading dot.
func (r *Repository) name() string { return filepath.Base(r.indexes)[len("."):] }

// distribution returns the directory in which apt looks for a distribution.
func (r *Repository) distribution(name string) string { return filepath.Join(r.dir, "dists", name) }

// secondName returns the Suite or Codename in fields that differs from the index's own name
// and is valid as a directory name, or "".
func (r *Repository) secondName(fields deb822.Paragraph) string {
	for _, f := range fields {
		if isNameField(f) && f.Value != r.name() && directoryName.MatchString(f.Value) {
			return f.Value
		}
	}
	return ""
}

// linkSecondName creates a symlink so that clients can reach the published index by both
// its Suite and its Codename. It replaces a directory that is only a copy of that symlink.
// Any other existing entry stays, because several distributions can have the same Suite.
func (r *Repository) linkSecondName() error {
	fields, _ := r.writer.readFields(r.inIndexes(currentLink)) // [Repository.read] reports a damaged index.
	name := r.secondName(fields)
	if name == "" {
		return nil
	}
	path := r.distribution(name)
	// draftDir serves here only as a scratch name, and is deleted at the end.
	if r.isCopiedLink(path) {
		// Move the directory away before deleting it. If a crash left it half deleted,
		// isCopiedLink would not recognize it again.
		if err := os.Rename(path, r.inIndexes(draftDir)); err != nil {
			return err
		}
	}
	if osfile.NameExists(path) {
		return nil
	}
	if err := durable.ReplaceLink(path, r.name()); err != nil {
		return err
	}
	return os.RemoveAll(r.inIndexes(draftDir))
}

// isCopiedLink reports whether dir looks like a copy that an object store has made in place
// of a symlink to this index. After an interrupted upload, such a copy may lack the Release
// file, and is then recognized by its by-hash lists.
func (r *Repository) isCopiedLink(dir string) bool {
	if isLink(dir) {
		return false
	}
	if !r.lacksIndexFile(dir) {
		return r.writer.isOwnIndex(dir)
	}
	return len(listsByDigest(dir)) > 0
}

// warnIfSecondNameIsStale warns if the directory for the name from [Repository.secondName]
// holds another index with the same Codename.
func (r *Repository) warnIfSecondNameIsStale() {
	name := r.secondName(r.fields)
	if name == "" {
		return
	}
	dir := r.distribution(name)
	if !osfile.Same(dir, r.servedDir()) && isSameDistribution(dir, r.servedDir()) {
		r.warnf("clients that use the name %s get no updates, because %s has another index; move it elsewhere, and publish again", name, dir)
	}
}

// isSameDistribution reports whether the directories a and b have readable Release files
// with the same Codename.
func isSameDistribution(a, b string) bool {
	first, errA := readRelease(a)
	second, errB := readRelease(b)
	return errA == nil && errB == nil && first.Codename == second.Codename
}
