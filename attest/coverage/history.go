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
type History interface {
	DecidedFile(suite, name string) (sha256 attest.Digest, ok bool)
	DecidedWith(suite, name string, sha512 attest.Digest512) bool
	DecidedSource(suite, name string) (source, version string)
	DecidedVersion(file attest.Key) string
	Exempt(sha256 attest.Digest, at attest.Time) (exempt, ended bool)
	WithdrawnFiles(publisher string) map[attest.Digest]translog.Withdrawal
	Removed(decision attest.Digest, pkg attest.Key) []attest.Key
	Barred(decision attest.Digest, file attest.Key) bool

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

// Stops is implemented by a [History] that determines itself which decisions are stopped. A
// stopped decision no longer lets an index list its files, for example because it depends
// on a key that the admins have since declared stolen. Without Stops, [Judge] ignores the
// decisions of a follower that might be stopped.
type Stops interface {
	// Stopped returns an error if all decisions about the named file in suite are stopped.
	Stopped(suite, name string) error
}

// useHistory sets the evaluation's log. It substitutes [possibleStops] if log does not
// implement [Stops].
func (e *evaluation) useHistory(log History) {
	stops, knowsStops := log.(Stops)
	if !knowsStops {
		stops = possibleStops{log}
	}
	e.log = log
	e.stops = stops
}

// possibleStops implements [Stops] conservatively: it treats a decision as stopped if the
// signer might stop it.
type possibleStops struct{ log History }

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
