package indexfile

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

func TestEveryFormatCanBeReadAndRenewed(t *testing.T) {
	for _, f := range indexformat.All() {
		if c := codecs[f.Name]; c.parse == nil || c.renew == nil {
			t.Errorf("format %q has no codec", f.Name)
		}
		if f.Name == policy.IndexApt && f.MaxSize != repoindex.MaxRelease {
			t.Errorf("a Release file may have %d bytes, but the parser takes %d", f.MaxSize, repoindex.MaxRelease)
		}
	}
}

func TestAFormatGetsEveryCheckUnlessItSaysOtherwise(t *testing.T) {
	const now attest.Time = 1_800_000_000
	x := &Index{Format: &indexformat.Format{Name: "apk"}}
	rules := &policy.Index{PublishedAs: "stable"}
	if x.Format.CheckDates(x.Dates, rules, now) == nil || x.Format.CheckNewDates(x.Dates, rules, now, 0) == nil {
		t.Error("an index without a date passes")
	}
	if x.CheckName(rules, nil) == nil {
		t.Error("an index without a name passes")
	}
}
