package policy_test

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
)

func TestRecordedBuildsAndManyKeysOfAnArchiveAreFormat3(t *testing.T) {
	t.Parallel()
	keys := make([]string, 129)
	for i := range keys {
		keys[i] = fmt.Sprintf("%040X", 100+i)
	}
	for name, c := range map[string]struct {
		change func(*policy.Archive)
		format uint64
	}{
		"128 keys":      {func(a *policy.Archive) { a.Keys = keys[:128] }, 2},
		"129 keys":      {func(a *policy.Archive) { a.Keys = keys }, 3},
		"buildinfo":     {func(a *policy.Archive) { a.Buildinfo = "https://example.org/pool" }, 3},
		"built_in":      {func(a *policy.Archive) { a.BuiltIn = []string{"unstable"} }, 3},
		"snapshot_keys": {func(a *policy.Archive) { a.SnapshotKeys = keys[:1] }, 3},
	} {
		p := goldenArchives()
		c.change(&p.Archives[0])
		text, err := p.YAML()
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		typed, err := policy.ParseYAML(text)
		if err != nil || typed.Format() != c.format || !reflect.DeepEqual(typed.Archives, p.Archives) {
			t.Errorf("%s: format %d, %v\n%s", name, typed.Format(), err, text)
		}
	}
}
