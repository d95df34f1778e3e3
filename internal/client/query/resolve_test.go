package query_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
)

// answer is a coordinator with one answer to every search.
type answer struct {
	found bus.Found
	err   error
}

func (a answer) Search(context.Context, string) (bus.Found, error) { return a.found, a.err }

func (answer) Items(context.Context, bus.ItemsRequest) (bus.Items, error) { return bus.Items{}, nil }

func finds(matches ...bus.Match) answer { return answer{found: bus.Found{Matches: matches}} }

// try is a release of hello 1.0 with a request of its own.
func try(id, suite, part string) bus.Match {
	return bus.Match{
		By: bus.MatchedSource, Release: attest.SHA256([]byte(id)), Request: attest.SHA256([]byte("request " + id)),
		Suite: suite, Source: "hello", Version: "1.0", Part: part,
	}
}

func resolve(t *testing.T, given string, a answer, purpose query.Purpose) ([]query.Target, error) {
	t.Helper()
	targets, err := query.ParseReleases([]string{given})
	if err != nil {
		return nil, err
	}
	return query.ResolveAll(t.Context(), targets, a, purpose, t.Logf)
}

func TestANameMeansTheNewestTryOfEachBuild(t *testing.T) {
	t.Parallel()
	second, all := try("second", "stable", "any"), try("all", "stable", "all")
	a := finds(second, all, try("first", "stable", "any"))
	got, err := resolve(t, "hello=1.0", a, query.ToWait)
	if err != nil || len(got) != 2 || got[0].Digest != second.Release || got[1].Digest != all.Release || got[0].Build != "any" || got[1].Build != "all" {
		t.Errorf("got %+v, %v", got, err)
	}
	one, _ := query.ParseRelease("hello=1.0")
	if _, err := one.Resolve(t.Context(), a, query.ToShow, t.Logf); failure.StatusOf(err) != failure.Usage {
		t.Errorf("one of two builds was chosen: %v", err)
	}
}

func TestTheStartOfAFilesDigestIsWaitedForAsThatFile(t *testing.T) {
	t.Parallel()
	a := finds(bus.Match{By: bus.MatchedOther, Digest: artifact, Release: release})
	for purpose, want := range map[query.Purpose]attest.Digest{query.ToShow: release, query.ToWait: artifact, query.ToChange: artifact} {
		if got, err := resolve(t, artifact.Short(), a, purpose); err != nil || got[0].Digest != want {
			t.Errorf("purpose %d: got %+v, %v", purpose, got, err)
		}
	}
}

func TestAMatchThatIsNotCertainIsRefused(t *testing.T) {
	t.Parallel()
	one, doubtful := try("one", "stable", "any"), try("one", "stable", "any")
	doubtful.Doubtful = true
	byID := bus.Match{By: bus.MatchedRelease, Digest: release, Release: release}
	for _, c := range []struct {
		given   string
		answer  answer
		purpose query.Purpose
		want    string
	}{
		{"hello=1.0", finds(one, try("other", "testing", "any")), query.ToWait, "has 2 matches"},
		{"hello=1.0", finds(one, try("earlier", "stable", "any")), query.ToChange, "has 2 matches"},
		{"hello=1.0", finds(one, try("all", "stable", "all")), query.ToChange, "has 2 matches"},
		{"hello=1.0", answer{found: bus.Found{Matches: []bus.Match{one}, More: true}}, query.ToChange, "not certain"},
		{"pkg:deb/other/hello@1.0", finds(doubtful), query.ToChange, "not certain"},
		{"pkg:deb/debian/hello", finds(one), query.ToChange, "has no version"},
		{release.String()[:11], finds(byID), query.ToChange, "requires 12 digits"},
		{release.String()[:7], finds(byID), query.ToShow, "at least 8 digits"},
		{artifact.Short(), finds(byID), query.ToShow, "answered with another digest"},
	} {
		if got, err := resolve(t, c.given, c.answer, c.purpose); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %+v, %v; want …%s…", c.given, got, err, c.want)
		}
	}
	if _, err := resolve(t, "hello=1.0", finds(), query.ToShow); !errors.Is(err, query.ErrUnknown) {
		t.Errorf("without a match: %v", err)
	}
}

func TestReleasesOfTheSameVersionAreListedWithTheirTimes(t *testing.T) {
	t.Parallel()
	first := try("first", "stable", "any")
	first.Opened = 60
	again := try("again", "stable", "any")
	again.Opened = 120
	_, err := resolve(t, "hello=1.0", finds(again, first), query.ToChange)
	listed := strings.Join(failure.Advice(err), "\n")
	for _, want := range []string{"opened at 1970-01-01T00:01:00Z", "opened at 1970-01-01T00:02:00Z"} {
		if !strings.Contains(listed, want) {
			t.Errorf("the list lacks %q:\n%s", want, listed)
		}
	}
}

func TestEvidenceMustBeAboutTheNameThatWasGiven(t *testing.T) {
	t.Parallel()
	for given, want := range map[string]bool{
		"hello=1:1.0": true, "libhello1=1:1.0": true, "pkg:deb/debian/libhello1": true, release.Short(): true,
		"hello=1:2.0": false, "libhello1=2.0": false, "other=1:1.0": false,
	} {
		target, err := query.ParseName(given)
		if got := target.Names("hello", "1:1.0", []string{"libhello1_1.0_amd64.deb"}); err != nil || got != want {
			t.Errorf("%s: got %v, %v", given, got, err)
		}
	}
}

func TestAnArchitectureWithoutMatchesIsNamedAsTheCause(t *testing.T) {
	t.Parallel()
	target, err := query.ParseRelease("pkg:deb/debian/tzdata?arch=amd64")
	if err != nil {
		t.Fatal(err)
	}
	_, err = target.Resolve(t.Context(), finds(), query.ToShow, t.Logf)
	if !errors.Is(err, query.ErrUnknown) || !strings.Contains(strings.Join(failure.Advice(err), " "), "try it without arch") {
		t.Errorf("got %v with advice %q", err, failure.Advice(err))
	}
}

func TestTheErrorOfAWithdrawnReleaseSaysSoOnce(t *testing.T) {
	t.Parallel()
	err := (&query.Release{State: "withdrawn", Reason: "withdrawn: wrong upload"}).NotSigned()
	if !strings.HasSuffix(err.Error(), "will not be signed: withdrawn: wrong upload") {
		t.Error(err)
	}
}
