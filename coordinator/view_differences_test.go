package coordinator_test

import (
	"context"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// listedMeanwhile is a conflict whose comparison is listed right after the first question about it.
type listedMeanwhile struct {
	coordinator.Reader

	listed bool
}

var twoVersions = [2]attest.Digest{{1}, {2}}

func (*listedMeanwhile) Builds(context.Context, attest.Digest) ([]coordinator.BuildView, error) {
	return []coordinator.BuildView{
		{Rebuilder: "alpha", Rebuild: attest.Rebuild{Outcome: attest.Built, Set: twoVersions[0]}},
		{Rebuilder: "beta", Rebuild: attest.Rebuild{Outcome: attest.Built, Set: twoVersions[1]}},
	}, nil
}

func (*listedMeanwhile) Sets(context.Context, attest.Digest) (map[attest.Digest]attest.Artifacts, error) {
	sets := map[attest.Digest]attest.Artifacts{}
	for _, v := range twoVersions {
		sets[v] = attest.Artifacts{{Name: "hello.deb", SHA256: v, Size: 1024}}
	}
	return sets, nil
}

func (*listedMeanwhile) Published(context.Context, attest.Digest) (attest.Artifacts, error) {
	return nil, nil
}

func (r *listedMeanwhile) Comparisons(context.Context, attest.Digest) (all []coordinator.ComparisonView, _ error) {
	if r.listed {
		all = append(all, coordinator.ComparisonView{Name: "hello.deb", First: twoVersions[0], Second: twoVersions[1]})
	}
	r.listed = true
	return all, nil
}

func (r *listedMeanwhile) Explained(context.Context, attest.Digest) (coordinator.Explained, error) {
	x := coordinator.Explained{Listed: r.listed}
	r.listed = true
	return x, nil
}

func TestAComparisonThatIsListedDuringTheQuestionIsExpected(t *testing.T) {
	t.Parallel()
	got, err := coordinator.DifferencesOf(t.Context(), &listedMeanwhile{}, attest.Digest{})
	testkit.Check(t, err)
	if !got.Pending {
		t.Errorf("no comparison is expected: %s", got.NotCompared)
	}
}
