package localbuild

import (
	"cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/glibc"
)

// Systems describes which distributions can run the built programs. It is the zero value
// for static programs.
type Systems struct {
	// Note is a sentence for the user that names the required C library and, for glibc, the
	// distributions that have it.
	Note string
	// Advice explains how to support older distributions. It is empty unless a common
	// distribution is excluded.
	Advice string
}

// findSystems determines from the glibc requirements of the built files in dir which
// distributions can run them. If it cannot read the files, it warns and returns the zero
// value.
func (j *job) findSystems(files attest.Artifacts, dir string) Systems {
	needs, err := glibc.Read(dir, files)
	if err != nil {
		j.Progress.Warnf("cannot tell which systems can run %s: %v; check its programs with objdump -p", j.work.Source, err)
		return Systems{}
	}
	s := Systems{Note: needs.Sentence(j.work.Source)}
	switch {
	case !needs.ExcludesCommonSystems():
	// Building on Debian 12 (bookworm) would not help: an image determines the glibc, or
	// the programs already run there.
	case j.inImage || !needs.NewerThan(glibc.Bookworm):
		s.Advice = "to reach older systems, link statically, or name an image with an older glibc in .reprosign.yaml"
	default:
		edit := words.Invocation{}.Elsewhere("policy", "edit", "--suite", cmp.Or(j.Environment.Suite, "SUITE"), "--debian", "bookworm", "--key", "KEY")
		s.Advice = "to reach older systems, build on Debian 12: try reprosign build --debian bookworm; for releases, run " + edit +
			", export the trust files again, and commit the new keyring"
	}
	return s
}
