package coverage

import (
	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// Log provides the log's records about files.
//
// Deprecated: use [History].
type Log interface {
	DecidedFile(suite, name string) (sha256 attest.Digest, ok bool)
	DecidedWith(suite, name string, sha512 attest.Digest512) bool
	Exempt(sha256 attest.Digest, at attest.Time) (exempt, ended bool)
	WithdrawnFiles(publisher string) map[attest.Digest]translog.Withdrawal
	Left(suite, index string) (removed map[attest.Removed]struct{}, barred map[attest.Key]struct{})
}

// Evaluate is [Judge] for the index that follows the newest decision in the log.
//
// If log is not a [translog.Follower], Evaluate does not compare the sources and epochs in
// the index with the decisions. It also does not know the versions of removed packages, so
// such a package can return in another version only if the admins exempt the file.
//
// Deprecated: use [Judge].
func Evaluate(log Log, q Question, now, before *Listing) Result {
	if f, ok := log.(*translog.Follower); ok {
		newest, _ := f.Newest(q.Suite, q.Index.Name)
		q.Previous = newest.Statement
		return Judge(f, q, now, before)
	}
	removed, barred := log.Left(q.Suite, q.Index.Name)
	h := newestOnly{log, map[attest.Key][]attest.Key{}, barred}
	for r := range removed {
		h.removed[r.Package] = append(h.removed[r.Package], r.File)
	}
	return Judge(h, q, now, before)
}

// newestOnly adapts a [Log] to [History]. It knows only the state after the newest
// decision, and ignores the decision that a caller passes.
type newestOnly struct {
	Log

	removed map[attest.Key][]attest.Key
	barred  map[attest.Key]struct{}
}

func (newestOnly) DecidedSource(_, _ string) (source, version string) { return "", "" }
func (newestOnly) DecidedVersion(attest.Key) string                   { return "" }

func (h newestOnly) Removed(_ attest.Digest, pkg attest.Key) []attest.Key { return h.removed[pkg] }

func (h newestOnly) Barred(_ attest.Digest, file attest.Key) bool {
	_, barred := h.barred[file]
	return barred
}
