package repodir

import (
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
)

// Provisions knows which virtual packages the packages of one index provide. The entry of an rpm
// does not say that.
type Provisions struct{ rpms []indexEntry }

// Read is like [indexfile.Index.Read], and keeps what [Provisions.Provides] needs.
func (p *Provisions) Read(x *indexfile.Index, open OpenList, mayMiss func(name string) bool, each func(repoindex.Entry) error) error {
	if x.Format.Name != policy.IndexRPM {
		return x.Read(open, mayMiss, each)
	}
	signed, err := rpm{}.readSigned(x.Content, open)
	if err != nil {
		return err
	}
	p.rpms = signed.packages
	for _, e := range inListOrder(signed.packages) {
		if err := each(e); err != nil {
			return err
		}
	}
	return nil
}

// Provides reports whether the package e provides the virtual package name, without a version.
func (p *Provisions) Provides(e repoindex.Entry, name string) bool {
	for line := range strings.SplitSeq(e.Relations, "\n") {
		if list, found := strings.CutPrefix(line, "provides: "); found && slices.Contains(strings.Split(list, ","), name) {
			return true
		}
	}
	return slices.ContainsFunc(p.rpms, func(listed indexEntry) bool {
		return listed.file == e.File && slices.Contains(rpm{}.linesOf(listed).Relations("provides"), rpmindex.Relation{Name: name})
	})
}
