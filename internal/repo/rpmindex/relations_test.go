package rpmindex

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/internal/format/pkgname"
)

func FuzzRelationsAndFilesAreReadAsWritten(f *testing.F) {
	f.Add("lib(x86-64)", "/opt/a&b/")
	f.Add(`(a < 2 or " name="b&amp;)`, "/<file>/")
	f.Add("</rpm:requires>\n", "/usr/bin/")
	f.Fuzz(func(t *testing.T, name, directory string) {
		requires := []Relation{{Name: name}, {Name: "b", Comparison: "EQ", Version: "1:2-3"}, {Name: "c", Comparison: "GE", Version: "0:2"}}
		file := File{Directory: directory, Name: "tool", Type: "ghost"}
		p := Package{Name: "a", Version: "1", Release: "1", Architecture: "noarch", Description: name, Files: []File{file}}
		p.Relations[slices.Index(RelationKinds[:], "requires")] = requires
		lines, err := p.Lines(pkgname.RPMPath{FileName: "a.rpm"})
		if err != nil || name == "" || !file.isPrimary() {
			return
		}
		if got := lines.Relations("requires"); !slices.Equal(got, requires) {
			t.Errorf("it requires %v, want %v", got, requires)
		}
		if got := lines.Relations("provides"); got != nil {
			t.Errorf("it provides %v, want nothing", got)
		}
		if got := lines.PrimaryFiles(); !slices.Equal(got, []string{directory + "tool"}) {
			t.Errorf("it has the files %q, want %q", got, directory+"tool")
		}
	})
}
