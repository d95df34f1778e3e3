package history_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// A repository is the first paragraph of a history in the notation of docs/design/rollback.md. Besides the
// fields on that page, it may have "carried", "held" for the host's unlisted files, and "without rpm".
// The releases are decided in the order of their versions.
type repository map[string]string

var endings = map[policy.IndexFormat]string{policy.IndexApt: ".deb", policy.IndexRPM: ".rpm"}

func widget(format policy.IndexFormat, version string) history.File {
	name := "widget_" + version + endings[format]
	entry := attest.RollbackEntry{SHA256: attest.SHA256([]byte(name)), Name: "widget", Version: version, Architecture: "amd64"}
	if format == policy.IndexRPM {
		entry.Version += "-1"
	}
	return history.File{RollbackEntry: entry, FileName: name, Source: "widget", SourceVersion: version}
}

func (r repository) files(format policy.IndexFormat, field string) (files []history.File) {
	for version := range strings.FieldsSeq(strings.ReplaceAll(r[field], "|", " ")) {
		files = append(files, widget(format, version))
	}
	return files
}

func (r repository) history(format policy.IndexFormat) *history.History {
	h := &history.History{
		Format:    testkit.Must(indexformat.Lookup(format)),
		Releases:  map[attest.Digest]history.Release{},
		Withdrawn: map[attest.Digest]history.Withdrawal{},
		Decided:   map[history.Release]int64{},
	}
	for i, index := range strings.Split(r[string(format)], "|") {
		h.Spans = recordIndex(h.Spans, int64(i+1), testkit.Must(strconv.Atoi(r["keep"])), repository{"": index}.files(format, ""))
	}
	all := slices.Concat(r.files(format, "apt"), r.files(format, "rpm"))
	slices.SortFunc(all, func(a, b history.File) int { return h.Format.CompareVersions(a.Version, b.Version) })
	for i, f := range all {
		// Like a tag, the release spells a pre-release with a hyphen.
		release := history.Release{Source: "widget", Version: strings.ReplaceAll(f.SourceVersion, "~", "-")}
		h.Releases[f.SHA256] = release
		h.Decided[release] = int64(i)
	}
	for _, f := range r.files(format, "withdrawn") {
		h.Withdrawn[f.SHA256] = history.WithdrawnByAdmin
	}
	if _, isRemote := r["served"]; isRemote {
		h.Host = &history.Host{Served: r.files(format, "served"), Carried: r.files(format, "carried"), Packages: map[attest.Digest]bool{}}
		for _, f := range slices.Concat(h.Host.Served, h.Host.Carried, r.files(format, "held")) {
			h.Host.Packages[f.SHA256] = true
		}
	}
	return h
}

// recordIndex adds the index with a number to the record.
func recordIndex(spans []history.Span, number int64, keep int, listed []history.File) []history.Span {
	for i, s := range spans {
		if s.IsListed() && !slices.Contains(listed, s.File) {
			spans[i].Left = number
			spans[i].Keep = keep
		}
	}
	for _, f := range listed {
		if !slices.ContainsFunc(spans, func(s history.Span) bool { return s.IsListed() && s.File == f }) {
			spans = append(spans, history.Span{File: f, Entered: number})
		}
	}
	return spans
}

// rollBack returns the lines that describe the plans for some arguments.
func (r repository) rollBack(arguments []string) []string {
	var histories []*history.History
	for _, format := range []policy.IndexFormat{policy.IndexApt, policy.IndexRPM} {
		if _, exists := r[string(format)]; exists {
			histories = append(histories, r.history(format))
		}
	}
	requests := requestsFor(histories, arguments)
	plans, _ := history.Choose(histories, requests...)
	for i, plan := range plans {
		for _, release := range plan.Lacking {
			if format := histories[i].Format.Name; release.Version != r["without "+string(format)] {
				histories[i].Unlisted = append(histories[i].Unlisted, widget(format, release.Version))
			}
		}
	}
	plans, err := history.Choose(histories, requests...)
	if refusal, isRefusal := errors.AsType[*history.Refusal](err); isRefusal && refusal.Rival != (history.File{}) {
		return []string{fmt.Sprintf("refused: name %s or %s", refusal.Rival.SourceVersion, refusal.Other.SourceVersion)}
	}
	if err != nil {
		return []string{"refused: " + errors.Unwrap(err).Error()}
	}
	return describePlans(histories, plans)
}

func requestsFor(histories []*history.History, arguments []string) (requests []history.Request) {
	for _, argument := range arguments {
		name, version, _ := strings.Cut(argument, "=")
		q := history.Request{Name: name, Version: version}
		for i, h := range histories {
			if stem, isFile := strings.CutSuffix(argument, endings[h.Format.Name]); isFile {
				q = history.Request{Name: "widget", File: new(widget(h.Format.Name, strings.TrimPrefix(stem, "widget_"))), Index: i}
			}
		}
		requests = append(requests, q)
	}
	return requests
}

func describePlans(histories []*history.History, plans []*history.Plan) []string {
	versionOf := func(f *history.File) string {
		if f == nil {
			return "nothing"
		}
		return f.SourceVersion
	}
	var withdrawals, lines []string
	for i, plan := range plans {
		for _, f := range plan.Bad {
			withdrawals = append(withdrawals, "withdraws "+f.SourceVersion)
		}
		for _, c := range plan.Offers {
			line := fmt.Sprintf("%s: %s -> %s", histories[i].Format.Name, versionOf(c.Before), versionOf(c.After))
			if len(plan.Permitted) > 0 {
				line += ", with a permission"
			}
			lines = append(lines, line)
		}
		for _, reason := range plan.Reasons {
			lines = append(lines, reason.String())
		}
	}
	slices.Sort(withdrawals)
	return append(slices.Compact(withdrawals), lines...)
}

// play checks the plan of each command in a history.
func play(t *testing.T, history string) {
	t.Helper()
	var paragraphs [][]string
	for paragraph := range strings.SplitSeq(strings.TrimSpace(history), "\n\n") {
		var lines []string
		for line := range strings.Lines(paragraph) {
			lines = append(lines, strings.TrimSpace(line))
		}
		paragraphs = append(paragraphs, lines)
	}
	r := repository{}
	for _, line := range paragraphs[0] {
		field, value, _ := strings.Cut(line, ":")
		r[field] = strings.TrimSpace(value)
	}
	if len(paragraphs) < 2 {
		t.Fatalf("no command in this history:\n%s", history)
	}
	for _, lines := range paragraphs[1:] {
		if diff := cmp.Diff(lines[1:], r.rollBack(strings.Fields(lines[0])[1:])); diff != "" {
			t.Errorf("%s after %v (-want +got):\n%s", lines[0], r, diff)
		}
	}
}

func TestTheHistoriesOfTheDesignPageGetThePlansThatItShows(t *testing.T) {
	t.Parallel()
	blocks := strings.Split(string(testkit.Must(os.ReadFile("../../../docs/design/rollback.md"))), "```text\n")[1:]
	if len(blocks) != 3 {
		t.Fatalf("the page has %d histories, want 3", len(blocks))
	}
	for _, block := range blocks {
		history, _, _ := strings.Cut(block, "```")
		play(t, history)
	}
}

func TestEachHistoryInTheTestDataGetsItsPlans(t *testing.T) {
	t.Parallel()
	for _, section := range strings.Split(string(testkit.Must(os.ReadFile("testdata/histories.txt"))), "# ")[1:] {
		name, history, _ := strings.Cut(section, "\n")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			play(t, history)
		})
	}
}
