package keyring

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestOnlyTheNewestKeyringPackagesPrepareTheRemovalOfAKey(t *testing.T) {
	t.Parallel()
	apt := testkit.Must(indexformat.Lookup(policy.IndexApt))
	removal := Removal{Fingerprint: "old", successors: []string{"new"}}
	delivers := func(e repoindex.Entry, key string) bool { return slices.Contains(strings.Fields(e.Relations), key) }
	entry := func(name, version, keys string) repoindex.Entry {
		return repoindex.Entry{Name: name, Version: version, Relations: keys}
	}
	type listed = []repoindex.Entry
	for name, c := range map[string]struct {
		packages listed
		want     bool
	}{
		"no keyring package":             {listed{entry("widget", "1", "")}, false},
		"only another product is newer":  {listed{entry("widget-keyring", "1", "old"), entry("gadget", "2", "")}, false},
		"the newest version has the key": {listed{entry("widget-keyring", "10", "old new"), entry("widget-keyring", "9", "old")}, true},
		"only an older version has it":   {listed{entry("widget-keyring", "10", "old"), entry("widget-keyring", "9", "old new")}, false},
		"a second keyring lacks it":      {listed{entry("widget-keyring", "2", "old new"), entry("gadget-keyring", "1", "old")}, false},
	} {
		if got := removal.isPrepared(newestVersions(c.packages, apt), delivers); got != c.want {
			t.Errorf("%s: the removal is prepared: %t, want %t", name, got, c.want)
		}
	}
}

func TestAKeyCountsAsLostOnlyIfNoSignerCanUseIt(t *testing.T) {
	t.Parallel()
	lost, usable := health.Finding{Name: "old", Level: health.Problem}, health.Finding{Name: "old", Level: health.OK}
	for name, c := range map[string]struct {
		findings []health.Finding
		want     bool
	}{
		"no signer reports":     {nil, false},
		"the signer lacks it":   {[]health.Finding{lost}, true},
		"another signer has it": {[]health.Finding{lost, usable}, false},
		"another key is lost":   {[]health.Finding{{Name: "new", Level: health.Problem}}, false},
	} {
		if got := cannotSign(c.findings, "old"); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
