package readable_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/pure/readable"
	"github.com/reprosign/reprosign/internal/pure/rpmindex"
)

func rpmWith(kind string, relations ...rpmindex.Relation) *rpmindex.Package {
	p := &rpmindex.Package{Name: "app", Version: "1.0", Release: "1", Architecture: "x86_64"}
	p.Relations[slices.Index(rpmindex.RelationKinds[:], kind)] = relations
	return p
}

// stored returns the relation "NAME;COMPARISON;VERSION". The last two parts are optional.
func stored(parts string) rpmindex.Relation {
	name, rest, _ := strings.Cut(parts, ";")
	comparison, version, _ := strings.Cut(rest, ";")
	return rpmindex.Relation{Name: name, Comparison: comparison, Version: version}
}

func TestAnRPMFaultOrDoubtNamesTheDependencyAndItsSpelling(t *testing.T) {
	for _, c := range []struct{ relation, want string }{
		{"a;;| b", `rpmbuild refuses "a | b" in the field Requires; write "(a or b)"`},
		{"lib;;(>= 2.0)", `rpmbuild refuses "lib (>= 2.0)" in the field Requires; write "lib >= 2.0"`},
		{"lib>=2.0", `dnf and zypper may misread "lib>=2.0" in the field Requires, because they take it for one name; write "lib >= 2.0"`},
	} {
		found := slices.Concat(readable.InRPM(rpmWith("requires", stored(c.relation))))
		if len(found) != 1 || found[0].String() != c.want {
			t.Errorf("got %v, want %s", found, c.want)
		}
	}
}
