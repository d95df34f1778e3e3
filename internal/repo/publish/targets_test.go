package publish

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
)

func TestPublishTellsFormatsApart(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		files []string
		want  []policy.IndexFormat
		err   string
	}{
		{[]string{"a.deb"}, []policy.IndexFormat{policy.IndexApt}, ""},
		{[]string{"a.pkg.tar.zst"}, []policy.IndexFormat{policy.IndexPacman}, ""},
		{[]string{"a.rpm", "a.deb"}, []policy.IndexFormat{policy.IndexApt, policy.IndexRPM}, ""},
		{nil, []policy.IndexFormat{""}, ""},
		{[]string{"a.deb", "b.pkg.tar.zst"}, nil, "in two repositories"},
		{[]string{"a.rpm", "b.pkg.tar.zst"}, nil, "in two repositories"},
		{[]string{"a.apk"}, nil, "a.apk is not a package that can be published"},
	} {
		got, err := Change{Add: c.files}.formats([]string{t.TempDir()})
		if !slices.Equal(got, c.want) || (err != nil) != (c.err != "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%q: %q, %v", c.files, got, err)
		}
	}
}
