package goreleaser_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestMisspelledDependenciesGetAWarningForEachFormat(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string][]string{
		`dependencies: ["lib (>= 2.0)"]`: {
			`publish would refuse the rpms because of line 2: rpmbuild refuses "lib (>= 2.0)" in the field Requires; write "lib >= 2.0"`,
		},
		`dependencies: ["lib>=2.0"]`: {
			`publish would refuse the debs because of line 2: dpkg refuses "lib>=2.0" in the field Depends; write "lib (>= 2.0)"`,
		},
		`overrides: {rpm: {replaces: ["lib:any"]}}`: {
			`publish would warn of the rpms because of line 2: dnf and zypper may misread "lib:any" in the field Obsoletes, ` +
				`because they take it for one name; write "lib"`,
		},
		`dependencies: ["a | b"], overrides: {rpm: {dependencies: ["(a or b)"]}}`: nil,
		`dependencies: ["a >= 1"], overrides: {deb: {dependencies: [a]}}`:         nil,
		`overrides: {rpm: {dependencies: ["a << 1", "$LIB", ""]}}`:                nil,
	} {
		release := testkit.Must(translate("nfpms:\n- {formats: [deb, rpm, apk], " + settings + "}"))
		got := slices.DeleteFunc(release.Warnings, func(w string) bool { return !strings.Contains(w, "because of line") })
		if !slices.Equal(got, want) {
			t.Errorf("%s:\n%s", settings, cmp.Diff(want, got))
		}
	}
}
