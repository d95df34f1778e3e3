package coverage

import (
	"fmt"
	"math"
	"reflect"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
)

// History provides the log's records about files. [translog.Follower] implements it and
// documents the methods.
//
// Pass a follower, or a type that embeds a follower. [Judge] needs more of the follower's
// methods than this interface lists. Without them it refuses some packages that the admins
// have permitted, and can miss files that a stolen admin key has let into the index. Any
// other History must also omit stopped decisions (see [Stops]) from DecidedFile, unless it
// implements Stops.
type History interface {
	DecidedFile(suite, name string) (sha256 attest.Digest, ok bool)
	DecidedWith(suite, name string, sha512 attest.Digest512) bool
	DecidedSource(suite, name string) (source, version string)
	DecidedVersion(file attest.Key) string
	Exempt(sha256 attest.Digest, at attest.Time) (exempt, ended bool)
	WithdrawnFiles(publisher string) map[attest.Digest]translog.Withdrawal
	Removed(decision attest.Digest, pkg attest.Key) []attest.Key
	Barred(decision attest.Digest, file attest.Key) bool
}

// Stops is implemented by a [History] that determines itself which decisions are stopped. A
// stopped decision no longer lets an index list its files, for example because it depends
// on a key that the admins have since declared stolen. Without Stops, [Judge] ignores the
// decisions of a follower that might be stopped.
type Stops interface {
	// Stopped returns an error if all decisions about the named file in suite are stopped.
	Stopped(suite, name string) error
}

// fullHistory lists the methods of [translog.Follower] that an evaluation uses.
type fullHistory interface {
	History

	InForce() *policy.Version
	Deciding(suite, name string) (releases []translog.Release, signed bool)
	DecidedFromTag(suite, name string) bool
	DecidedPolicy(suite, name string) *policy.Version
	DecidedPackage(file attest.Key) (translog.Package, bool)
	DecidedPackages(name string) []translog.Package
	LostNames(n attest.LostName) []attest.LostName

	Exemption(sha256 attest.Digest) (translog.Exemption, bool)
	NameExemption(suite, name string) (translog.Exemption, bool)
	Rollbacks(suite, index string) []translog.Rollback
	WithdrawnByAdmins() map[attest.Key]bool
	NamedByStolenAdmins() []attest.Key

	EverRemoved(decision attest.Digest, pkg attest.Key) []attest.Key
	LeftAt(decision attest.Digest, file attest.Key) attest.Time
	ReportedAt(decision attest.Digest) attest.Time
}

var _ fullHistory = (*translog.Follower)(nil)

// useHistory sets the evaluation's log. It substitutes a [partialHistory] if log lacks any
// method of [fullHistory], and [possibleStops] if log does not implement [Stops]. It is the
// only place where an evaluation tests at run time which methods a History has.
func (e *evaluation) useHistory(log History) {
	full, isFull := log.(fullHistory)
	if !isFull {
		full = partialHistory{log}
	}
	stops, knowsStops := log.(Stops)
	if !knowsStops {
		stops = possibleStops{full}
	}
	e.log = full
	e.isPartial = !isFull
	e.stops = stops
}

// possibleStops implements [Stops] conservatively: it treats a decision as stopped if the
// signer might stop it.
type possibleStops struct{ log fullHistory }

func (p possibleStops) Stopped(suite, name string) error {
	releases, signed := p.log.Deciding(suite, name)
	var err error
	for _, r := range releases {
		err = checkSurelyNotStopped(p.log.InForce(), r, signed)
		if err == nil {
			return nil
		}
	}
	return err
}

// checkSurelyNotStopped returns an error if the decision about r might be stopped under
// newestPolicy. signed tells whether the log has signatures over the file.
func checkSurelyNotStopped(newestPolicy *policy.Version, r translog.Release, signed bool) error {
	for _, s := range newestPolicy.Stolen {
		// If r's own policy already declared the key stolen, the key cannot have counted
		// in the decision. math.MaxInt64 finds that declaration whichever log entry it
		// names. Any other key may have counted, which matters if it was stolen by the
		// time of the decision.
		_, knownThen := r.Policy.StolenAt(s.Key, math.MaxInt64)
		if !knownThen && s.Since <= r.Decision.Index {
			return fmt.Errorf("its decision at log entry %d may depend on the stolen key of %s", r.Decision.Index, s.Key.Name())
		}
	}
	// Until a release is signed, the withdrawal of its Git tag or a newer rule about signed
	// tags can stop it too.
	if !signed && (r.Tag != "" || hasOtherTagRules(newestPolicy, r)) {
		return fmt.Errorf("its decision at log entry %d is not signed, and may be stopped", r.Decision.Index)
	}
	return nil
}

// hasOtherTagRules reports whether the rules about signed Git tags in r's suite differ
// between r's own policy and newestPolicy. It also returns true if either policy lacks
// the suite.
func hasOtherTagRules(newestPolicy *policy.Version, r translog.Release) bool {
	then, err := r.Policy.Suite(r.Suite)
	if err != nil {
		return true
	}
	now, err := newestPolicy.Suite(r.Suite)
	if err != nil {
		return true
	}
	return then.SignedTagsOnly != now.SignedTagsOnly || !reflect.DeepEqual(then.Tags, now.Tags)
}

// partialHistory extends a [History] that is not a follower to a [fullHistory]. Its added
// methods report that no admin has permitted a downgrade or exempted a package name, that
// no exemption has run out, and that no key was stolen. The version of every removed file
// is unknown.
type partialHistory struct{ History }

func (partialHistory) InForce() *policy.Version                        { return nil }
func (partialHistory) Deciding(_, _ string) ([]translog.Release, bool) { return nil, false }
func (partialHistory) DecidedFromTag(_, _ string) bool                 { return false }
func (partialHistory) DecidedPolicy(_, _ string) *policy.Version       { return nil }
func (partialHistory) DecidedPackages(string) []translog.Package       { return nil }
func (partialHistory) LostNames(attest.LostName) []attest.LostName     { return nil }
func (partialHistory) Rollbacks(_, _ string) []translog.Rollback       { return nil }
func (partialHistory) WithdrawnByAdmins() map[attest.Key]bool          { return nil }
func (partialHistory) NamedByStolenAdmins() []attest.Key               { return nil }
func (partialHistory) LeftAt(attest.Digest, attest.Key) attest.Time    { return 0 }
func (partialHistory) ReportedAt(attest.Digest) attest.Time            { return 0 }

func (partialHistory) DecidedPackage(attest.Key) (translog.Package, bool) {
	return translog.Package{}, false
}

func (partialHistory) Exemption(attest.Digest) (translog.Exemption, bool) {
	return translog.Exemption{}, false
}

func (partialHistory) NameExemption(_, _ string) (translog.Exemption, bool) {
	return translog.Exemption{}, false
}

func (h partialHistory) EverRemoved(decision attest.Digest, pkg attest.Key) []attest.Key {
	return h.Removed(decision, pkg)
}
