package evidencedir

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
)

// maxNamed is the maximum number of packages that one warning names.
const maxNamed = 20

// Reasons why clients that check evidence at install time (with reprosign-verify) refuse a
// file, in addition to verification errors.
var (
	errWaiting = errors.New("its release is decided, but not signed yet")
	errStopped = errors.New("its release ended before it was signed")
	errInvalid = errors.New("its evidence does not verify with the newest policy")

	errBelowThreshold = errors.New("fewer operators built it than the newest policy requires")
)

// recordFailure records cause in u.problems as the reason that files have no evidence, and
// returns nil. If cause is temporary, or ctx is done, it records nothing and returns cause.
func (u *update) recordFailure(ctx context.Context, files []attest.Digest, cause error) error {
	if ctx.Err() != nil || bus.KindOf(cause) == bus.KindUnavailable || failure.StatusOf(cause) == failure.Timeout {
		return cause
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, file := range files {
		u.problems[file] = cause
	}
	return nil
}

// checkedIndexes returns the sorted names of the indexes whose clients can check packages at install time.
// dnf and zypper have no such check.
func (u *update) checkedIndexes() []string {
	isRPM := func(index string) bool {
		rules := u.rulesOf(index)
		return rules != nil && rules.Format == policy.IndexRPM
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(u.inventory.Indexes)), isRPM)
}

// warnOfRefusedIndex warns if clients will refuse the evidence of an index itself. It is
// silent while the new trust file is held back, because clients still use the old one.
func (u *update) warnOfRefusedIndex(index string) {
	if why := u.problems[u.inventory.Indexes[index].Index]; why != nil && !u.withholdsTrust {
		u.warnf("machines with reprosign-verify refuse index %s: %v; publish it again", index, why)
	}
}

// warnOfRefusedPackages warns about the packages of index that clients will refuse. The
// caller must have looked for new evidence of these packages first. entries may be nil.
func (u *update) warnOfRefusedPackages(index string, entries Entries) {
	exemptions := u.exemptions(index)
	u.addExemptNames(exemptions, index, entries)
	byAdvice := map[string]refusals{}
	for file, why := range u.refusedIn(u.inventory.Indexes[index], exemptions) {
		advice := u.adviceOn(why, exemptions[file])
		if byAdvice[advice] == nil {
			byAdvice[advice] = refusals{}
		}
		byAdvice[advice][file] = why
	}
	for _, advice := range slices.Sorted(maps.Keys(byAdvice)) {
		u.warnf("machines with reprosign-verify refuse %s. %s, and publish again", u.describe(index, byAdvice[advice], entries), advice)
	}
}

// refusals maps packages to the reasons why clients refuse them.
type refusals map[attest.Digest]error

// refusedIn returns the packages of the index listing l that clients refuse because of
// their evidence or their exemption. An exemption is the admins' permission to list a file
// that was not rebuilt. exemptions maps a file to the error of its exemption, or to nil if
// the exemption is valid.
func (u *update) refusedIn(l *listing, exemptions map[attest.Digest]error) refusals {
	refused := refusals{}
	for file := range u.inventory.BelowThreshold {
		refused[file] = errBelowThreshold
	}
	maps.Copy(refused, u.problems)
	maps.Copy(refused, exemptions) // A valid exemption (nil) clears the reason.
	// Drop the accepted files, the index file itself, and the files that l does not list.
	maps.DeleteFunc(refused, func(file attest.Digest, why error) bool { return why == nil || file == l.Index || !l.needs(file) })
	return refused
}

// adviceOn returns the advice for packages that clients refuse with the reason why.
// exemptionErr is the error of their exemption, or nil.
func (u *update) adviceOn(why, exemptionErr error) string {
	submit := u.Invocation.Here("submit", "SOURCE", "--again", "--wait", "--suite", u.dir.suite)
	switch {
	case exemptionErr != nil:
		return "Have the admins run reprosign index exempt again or remove the packages"
	case errors.Is(why, errWaiting):
		return "Wait for the packages with " + u.Invocation.Here("wait", "FILE")
	case errors.Is(why, errBelowThreshold):
		return "Have the packages rebuilt with `" + submit + "`, or exempt or remove them"
	default:
		return "Submit their sources with `" + submit + "`, or remove the packages"
	}
}

// describe names some of the refused packages, and gives the reason for the first.
func (u *update) describe(index string, refused refusals, entries Entries) string {
	files := newSortedSet(slices.Collect(maps.Keys(refused)))
	named := files[:min(len(files), maxNamed)]
	names := u.namesOf(named, entries)
	slices.SortFunc(named, func(a, b attest.Digest) int { return strings.Compare(names[a], names[b]) })
	var list []string
	for _, file := range named {
		list = append(list, names[file])
	}
	if more := len(files) - len(named); more > 0 {
		list = append(list, fmt.Sprintf("%d more", more))
	}
	return fmt.Sprintf("%s of index %s: %s. Reason for %s: %v", words.Count(len(files), "package"), index, words.And(list), list[0], refused[named[0]])
}
