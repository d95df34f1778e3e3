package dashboard_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator/dashboard"
)

// signedAndConflict ends two releases of one file each: the first is signed, the second not.
func (h *fixture) signedAndConflict(signed, conflict attest.Digest, same, differs string) {
	h.t.Helper()
	for i := range rebuilders {
		h.vote(signed, i, build(h.t, "same", same))
		h.vote(conflict, i, build(h.t, fmt.Sprint(i), differs))
	}
	h.decide()
	h.publish()
	h.sign()
	h.publish()
	h.catalogue()
}

func TestASignedPartOfASourceDoesNotHideAConflictOfTheOther(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	part := func(version, build string) attest.Digest {
		return h.claim("hello", version, nil, func(r *attest.Request) {
			r.Recipe.Parameters = map[string]string{"build": build}
		}).ID
	}
	dependent, independent := part("1.0", "any"), part("1.0", "all")
	h.signedAndConflict(independent, dependent, "hello-doc_1.0_all.deb", "hello_1.0_amd64.deb")
	verdicts, table, _ := strings.Cut(h.page("/packages/hello"), "<table")
	wantText(t, verdicts, "Signed:", "Not signed:", "for amd64 (build any)", "for amd64 (build all)")
	wantText(t, table, dependent.String(), independent.String())
	wantText(t, h.page("/api/v1/packages/hello/badge.svg"), "not reproduced")
	wantText(t, h.page("/reproducible.json"), `"unreproducible"`, `"reproducible"`)
	wantText(t, h.page("/"), "0 of 1 package<")

	whole := part("2.0", "binary")
	h.catalogue()
	if p := decode[dashboard.PackagePage](h, "/api/v1/sources/hello"); len(p.Latest) != 1 || p.Latest[0].Release != whole {
		t.Errorf("after a version that is built as a whole: %+v", p.Latest)
	}
}

func TestThePageOfABinaryPackageWithALongHistoryShowsItsEnd(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.signed("0.9", build(t, "x", "libhello_0.9_i386.deb"), nil)
	h.catalogue()
	var files []string
	for i := range 250 {
		files = append(files, fmt.Sprintf("libhello_1.%d_amd64.deb", 100+i))
	}
	h.signed("1.0", build(t, "x", files...), nil)
	h.catalogue()
	page := h.page("/packages/libhello")
	wantText(t, page, ">1.349</span></a> for amd64", ">0.9</span></a> for i386", `>1.348</span></th>`)
	wantText(t, page, `href="/releases?source=hello"`)
}
