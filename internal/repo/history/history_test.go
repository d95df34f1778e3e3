package history_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// rpmHistory has a span for each word as in [entryOf]. As in an index for rpm, the sources have no epoch.
func rpmHistory(entries string) *history.History {
	h := &history.History{Format: testkit.Must(indexformat.Lookup(policy.IndexRPM))}
	for text := range strings.FieldsSeq(entries) {
		e := entryOf(text)
		e.SourceVersion = e.Version[strings.Index(e.Version, ":")+1:]
		h.Spans = append(h.Spans, history.Span{File: indexrecord.FileOf(e)})
	}
	return h
}

func TestTheVersionOfASourceHasTheEpochOfItsPackages(t *testing.T) {
	t.Parallel()
	for entries, want := range map[string]string{
		"app-keyring_1-1 app_2:1-1":        "2:1-1",
		"app-keyring_1-1 app-server_2:1-1": "2:1-1",
		"app-libs_2:1-1 app_1-1":           "1-1",
		"app_1-1 app_2:3-1":                "1-1",
	} {
		h := rpmHistory(entries)
		if got := h.SourceVersionOf(h.Spans[0].File); got != want {
			t.Errorf("the first of %s has the source version %s, want %s", entries, got, want)
		}
	}
}

func TestASourceWithAHigherEpochIsHigher(t *testing.T) {
	t.Parallel()
	h := rpmHistory("app_9-1 app_1:2-1")
	if h.CompareSources(h.Spans[0].File, h.Spans[1].File) >= 0 {
		t.Error("9-1 is not below 1:2-1")
	}
}
