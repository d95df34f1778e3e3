package publisher

import (
	"os"
	"path"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/format/repository"
)

// If the publisher chooses a component, that component is a twin of main: both list the same packages.

// TwinOfMain returns the twin, or "". Packages has the entries of main.
func (x *SignedIndex) TwinOfMain() string { return repository.TwinOfMain(x.content) }

// twinIn returns the twin in the index at a path, or "".
func twinIn(format policy.IndexFormat, index string) string {
	if format != policy.IndexApt {
		return ""
	}
	content, _ := os.ReadFile(index) // Whoever reads the entries reports the error.
	return repository.TwinOfMain(content)
}

// withTwinAsMain lets a comparison see each change once. If the entries are from another tool's index, they
// may be only in the component that has become the twin.
func withTwinAsMain(entries []repoindex.Entry, twin string) []repoindex.Entry {
	if twin == "" {
		return entries
	}
	hasMain := slices.ContainsFunc(entries, func(e repoindex.Entry) bool { return strings.HasPrefix(e.List, repository.MainComponent+"/") })
	var kept []repoindex.Entry
	for _, e := range entries {
		list, isInTwin := strings.CutPrefix(e.List, twin+"/")
		if isInTwin && hasMain {
			continue
		}
		if isInTwin {
			e.List = path.Join(repository.MainComponent, list)
		}
		kept = append(kept, e)
	}
	return kept
}
