package publish

import (
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAReleaseFileCannotTakeTheNameOfAnotherIndex(t *testing.T) {
	t.Parallel()
	suites := []policy.Suite{{Name: "stable", Indexes: []policy.Index{
		{Name: "beta", Format: policy.IndexApt, PublishedAs: "testing"},
		{Name: "apt", Format: policy.IndexApt},
	}}}
	x := &IndexState{
		client: &publisher.Client{Policy: &policy.Version{Policy: policy.Policy{Suites: suites}}},
		Target: signindex.Target{Suite: &suites[0], Index: &suites[0].Indexes[0]},
		Format: testkit.Must(indexformat.Lookup(policy.IndexApt)),
	}
	for _, c := range []struct {
		suite, codename string
		isAllowed       bool
	}{
		{"testing", "testing", true},
		{"testing", "forky", true},
		{"", "testing", true},
		{"testing", "stable", false},
		{"stable", "testing", false},
		{"forky", "forky", false},
	} {
		if err := x.checkNames(nil, &repoindex.Release{Suite: c.suite, Codename: c.codename}); (err == nil) != c.isAllowed {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
