package dashboard_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/storetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAReleasesPageShowsPackagesFirstAndChecksumFilesLast(t *testing.T) {
	t.Parallel()
	const deb, tarball, firstChecksums = "hello_1.0_amd64.deb", "hello-1.0.tar.gz", "hello-1.0-0.sha256sum"
	names := []string{deb, tarball}
	for i := range 10 {
		names = append(names, fmt.Sprintf("hello-1.0-%d.sha256sum", i))
	}
	b := build(t, "content", names...)
	for i, a := range b.artifacts {
		if a.Name != deb {
			b.artifacts[i].Kind = packaging.File
		}
	}
	b.set = testkit.Must(b.artifacts.SetDigest())
	h := fixtureOf(t, storetest.Borrow(t), evidencetest.Options{}, func(p *policy.Policy) {
		p.Suites[0].Kinds = []string{packaging.Deb, packaging.File}
	})
	page := h.page("/releases/" + h.signed("1.0", b, nil).ID.String())

	_, table, _ := strings.Cut(page, `<table class="matrix`)
	table, _, _ = strings.Cut(table, "</table>")
	_, list, _ := strings.Cut(page, `<h2 id="files">`)
	for _, section := range []string{table, list} {
		rest := anyTag.ReplaceAllString(section, "")
		for _, name := range []string{deb, tarball, firstChecksums} {
			_, after, found := strings.Cut(rest, name)
			if !found {
				t.Fatalf("%s is missing or comes too early:\n%s", name, section)
			}
			rest = after
		}
	}
}

var anyTag = regexp.MustCompile(`<[^>]*>`)
