package coverage_test

import (
	"fmt"
	"io"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/attest/translog"
)

// An index may not list a package that the log has no decision about.
func Example() {
	list := "Package: hello\nVersion: 1.0\nArchitecture: amd64\nFilename: pool/hello_1.0_amd64.deb\nSize: 5\n" +
		"SHA256: " + attest.SHA256([]byte("hello")).String() + "\n\n"
	release, err := repoindex.ParseRelease(fmt.Appendf(nil,
		"Date: Thu, 01 Jan 2026 00:00:00 UTC\nSHA256:\n %s %d main/binary-amd64/Packages\n", attest.SHA256([]byte(list)), len(list)))
	if err != nil {
		panic(err)
	}
	open := func(repoindex.File) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(list)), nil }
	listing, err := coverage.ReadApt(release, open, nil)
	if err != nil {
		panic(err)
	}
	log := translog.NewFollower(&policy.Chain{}) // empty; a real one has a pinned policy and has read the log
	question := coverage.Question{Suite: "stable", Index: &policy.Index{Name: "main", Rule: attest.IndexAll}, Publisher: "ci"}
	for _, problem := range coverage.Judge(log, question, listing, nil).Problems {
		fmt.Println("refused:", problem.File)
	}
	// Output: refused: pool/hello_1.0_amd64.deb
}
