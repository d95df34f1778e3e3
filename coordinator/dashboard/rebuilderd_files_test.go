package dashboard_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func differenceOf(name string) string { return "--- a/" + name + "\n" }

// compare brings the comparison of a file that the first two rebuilders built, each with its
// number as the content.
func (h *fixture) compare(release attest.Digest, name string) {
	h.t.Helper()
	ctx, by := h.t.Context(), h.world.Rebuilders[0].Name()
	sum := func(text string) bus.RepositoryFile {
		return bus.RepositoryFile{SHA256: attest.SHA256([]byte(text)), Size: int64(len(text))}
	}
	var versions [2]coordinator.WantedFile
	for i := range versions {
		versions[i].BuildFile = bus.BuildFile{Release: release, Kind: bus.FileOutput, Name: name, File: sum(name + strconv.Itoa(i))}
		versions[i].Builders = []string{h.world.Rebuilders[i].Name()}
	}
	testkit.Check(h.t, h.writer.WantFiles(ctx, coordinator.Explanation{Release: release, Pairs: []coordinator.WantedPair{{First: versions[0], Second: versions[1]}}}, 1<<30, 1<<30))
	for i, v := range versions {
		_, err := h.writer.WantedFrom(ctx, v.Builders[0], []attest.Digest{release})
		testkit.Check(h.t, err)
		h.bring(i, v.BuildFile, name+strconv.Itoa(i))
	}
	c, err := h.writer.ClaimComparison(ctx, by, time.Minute)
	testkit.Check(h.t, err)
	result := bus.ComparisonResult{Release: release, Number: c.Number, Try: c.Try, Outcome: bus.Compared, Text: sum(differenceOf(name))}
	testkit.Check(h.t, h.writer.FinishComparison(ctx, by, result))
	h.bring(0, result.TextFile(), differenceOf(name))
}

// packageIDs are the numbers of a package in rebuilderd's API; 0 stands for null.
type packageIDs struct {
	ID       int `json:"id"`
	Build    int `json:"build_id"`
	Artifact int `json:"artifact_id"`
}

// binary returns the numbers of a package in version 1.
func (h *fixture) binary(name string) packageIDs {
	h.t.Helper()
	return decode[struct {
		Records []packageIDs `json:"records"`
	}](h, "/api/v1/packages/binary?name="+name).Records[0]
}

// pathsOf returns where both versions of the API have a file about a package.
func (h *fixture) pathsOf(name, what string) []string {
	h.t.Helper()
	v0, v1 := decode[[]packageIDs](h, "/api/v0/pkgs/list?name="+name)[0], h.binary(name)
	return []string{fmt.Sprintf("/api/v0/builds/%d/%s", v0.Build, what), fmt.Sprintf("/api/v1/builds/%d/artifacts/%d/%s", v1.Build, v1.ID, what)}
}

// wantNothing fails unless each path is answered as for a build that does not exist.
func (h *fixture) wantNothing(paths ...string) {
	h.t.Helper()
	for _, path := range paths {
		want := h.get(path[:len("/api/v0/")] + "builds/0/log")
		if a := h.get(path); a.status != http.StatusNotFound || a.body != want.body {
			h.t.Errorf("%s: status %d, %q; want 404, %q", path, a.status, a.body, want.body)
		}
	}
}

func TestEachPackageHasItsOwnComparisonWhileThatIsKept(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	n := h.open("hello", "1.0")
	for i := range rebuilders {
		h.vote(n.ID, i, build(t, strconv.Itoa(i%2), "one_1.0_all.deb", "two_1.0_all.deb"))
	}
	h.evaluate()
	h.publish()
	h.catalogue()
	listed := func(want string) {
		t.Helper()
		for _, path := range []string{"/api/v0/pkgs/list", fmt.Sprintf("/api/v1/builds/%d/artifacts", h.binary("one").Build)} {
			if got := brief(t, h.page(path), "has_diffoscope", "has_attestation"); got != want {
				t.Errorf("%s: got %q, want %q", path, got, want)
			}
		}
	}
	listed("false false\nfalse false\n")
	h.compare(n.ID, "two_1.0_all.deb")
	listed("false false\ntrue false\n")
	h.wantNothing(h.pathsOf("one", "diffoscope")...)
	h.compare(n.ID, "one_1.0_all.deb")
	for _, name := range []string{"one", "two"} {
		for _, path := range h.pathsOf(name, "diffoscope") {
			wantText(t, h.page(path), differenceOf(name+"_1.0_all.deb"))
		}
	}
	testkit.Check(t, h.writer.WantFiles(t.Context(), coordinator.Explanation{Release: n.ID}, 0, 0)) // no room is left
	listed("false false\nfalse false\n")
	h.wantNothing(h.pathsOf("one", "diffoscope")...)
}

func TestAComparisonIsHiddenFromRebuilderdWhenTheEmbargoBeginsAgain(t *testing.T) {
	t.Parallel()
	h, _, split, _ := archive(t)
	h.compare(split.ID, ageFile)
	paths := h.pathsOf("age", "diffoscope")
	wantText(t, h.page(paths[0]), differenceOf(ageFile))
	h.attempt(h.requestOf(split.ID), nil, 2)
	h.wantNothing(paths...)
}

// linked is a reader of a few packages, most of them with links.
type linked struct{ distribution }

func (*linked) Rebuilds(context.Context) ([]coordinator.Rebuild, error) {
	return []coordinator.Rebuild{
		{ID: 1, Build: 7, Name: "hello", Suite: "stable", Result: coordinator.ResultEqual, State: bus.StateSigned, HasLink: true},
		{ID: 2, Build: 8, Name: "hello", Suite: "testing", Result: coordinator.ResultDiffers, Comparison: 1},
		{ID: 3, Build: 7, Name: "hello-doc", Result: coordinator.ResultEqual, State: bus.StateSigned, HasLink: true},
		{ID: 4, Build: 9, Name: "withdrawn", Result: coordinator.ResultEqual, State: bus.StateWithdrawn, HasLink: true, Comparison: 1},
	}, nil
}

func (*linked) Link(_ context.Context, id int32) ([]byte, error) {
	return fmt.Appendf(nil, "link %d", id), nil
}

func TestEachGoodPackageHasItsOwnAttestation(t *testing.T) {
	t.Parallel()
	h := &fixture{t: t, server: serve(t, &linked{}, io.Discard)}
	if got := brief(t, h.page("/api/v0/pkgs/list"), "has_attestation"); got != "true\nfalse\ntrue\nfalse\n" {
		t.Errorf("has_attestation: %q", got)
	}
	for name, want := range map[string]string{"hello": "link 1", "hello-doc": "link 3"} {
		for _, path := range h.pathsOf(name, "attestation") {
			wantText(t, h.page(path), want)
		}
	}
	h.wantNothing(h.pathsOf("withdrawn", "attestation")...)
	h.wantNothing("/api/v1/builds/8/artifacts/1/attestation") // of another build
}

func TestAComparisonDoesNotHideTheAttestationOfAnotherSuite(t *testing.T) {
	t.Parallel()
	h := &fixture{t: t, server: serve(t, &linked{}, io.Discard)}
	for id, want := range map[int]int{1: 1, 2: 0, 4: 4} {
		if got := decode[packageIDs](h, fmt.Sprintf("/api/v1/packages/binary/%d", id)).Artifact; got != want {
			t.Errorf("package %d: artifact id %d, want %d", id, got, want)
		}
	}
}
