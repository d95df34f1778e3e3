// Package indexhealth creates the health findings about the last signed version of a
// repository index, such as that it expires or lists withdrawn packages. It is separate
// from package health, so that the signer, which links that package, does not link this
// code.
package indexhealth

import (
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/service/health"
)

// maxNamedPackages is the maximum number of withdrawn packages that a finding names.
const maxNamedPackages = 5

const howToRenew = "the publisher renews it with `reprosign publish DIR`, where DIR is the repository's directory; " +
	"if another tool, such as reprepro or aptly, writes the repository, have that tool write the index again"

// Repository names a repository index as the policy does.
type Repository struct{ Suite, Index string }

func (r Repository) String() string { return r.Index + " of " + r.Suite }

// These are the names of the findings about a repository.
func (r Repository) expiryName() string    { return r.Suite + "/" + r.Index }
func (r Repository) withdrawnName() string { return r.expiryName() + "/withdrawn" }
func (r Repository) revokedName() string   { return r.expiryName() + "/revoked" }
func (r Repository) keyName() string       { return r.expiryName() + "/key" }

// HostName returns the name of the finding that the host of r lacks the last signed index.
func (r Repository) HostName() string { return r.expiryName() + "/host" }

// IsAboutHost reports whether f has the [Repository.HostName] of any index.
func IsAboutHost(f health.Finding) bool {
	matches, _ := path.Match(Repository{Suite: "*", Index: "*"}.HostName(), f.Name) // The pattern is valid.
	return f.Topic == health.Index && matches
}

// FlagsFor returns the flags with which publish and rollback select the repository of r among
// the indexes of p. They include the index that shares its directory, so that one command
// serves both apt and dnf.
func FlagsFor(p *policy.Policy, r Repository) []string {
	var flags []string
	for _, suite := range p.Suites {
		indexes := suite.Indexes
		switch {
		case suite.Name != r.Suite && len(indexes) > 0:
			flags = []string{"--suite", r.Suite}
		case suite.Name != r.Suite || len(indexes) == 1:
		case len(indexes) != 2 || !indexformat.CanShareDirectory(indexes[0].Format, indexes[1].Format):
			return []string{"--suite", r.Suite, "--index", r.Index}
		}
	}
	return flags
}

// OfExpiry returns a finding about the expiry of a signed index, given its fields Date and
// Valid-Until.
//
// reprosign publish renews an index when half of its lifetime has passed. The warning
// begins no earlier than the last quarter, so it indicates a missed renewal.
func OfExpiry(r Repository, date, validUntil attest.Time, now time.Time) health.Finding {
	lifetime := validUntil.Time().Sub(date.Time())
	return health.Expiry{
		Topic: health.Index, Name: r.expiryName(), What: "the index " + r.String(), Ends: validUntil, Notice: min(health.Notice, lifetime/4), After: health.Problem,
		Advice: "clients refuse an expired index; " + howToRenew,
	}.At(now)
}

// OfRemovedKey returns the finding that the policy no longer names any key that has signed
// the last signed index.
func OfRemovedKey(r Repository) health.Finding {
	return health.Finding{
		Level: health.Problem, Topic: health.Index, Name: r.keyName(),
		Text:   fmt.Sprintf("the last signed index %v is signed only by a key that has left the policy", r),
		Advice: "clients with your current keys refuse it; " + howToRenew,
	}
}

// ListedPackage is a package in a repository index. Its fields must be safe to print.
type ListedPackage struct {
	Name, Version string
	File          string // path below the root of the repository
	// Irregular is true if the entry may hold arbitrary text, and so must not be used in a
	// suggested command.
	Irregular bool
}

// OfWithdrawnPackages returns the finding that the last signed index still lists the given
// withdrawn packages. The suggested commands have flags, which come from [FlagsFor], and
// remote, the address of the repository, unless that is empty.
func OfWithdrawnPackages(r Repository, packages []ListedPackage, flags []string, remote string) health.Finding {
	named := packages[:min(len(packages), maxNamedPackages)]
	var versions, names, removals []string
	for _, p := range named {
		versions = appendIfNew(versions, p.Name+" "+p.Version)
		if p.Irregular {
			continue
		}
		// A bare name would stand for the last release, which may be the fix.
		names = appendIfNew(names, p.Name+"="+p.Version)
		removals = append(removals, "--remove", path.Base(p.File))
	}
	if more := len(packages) - len(named); more > 0 {
		versions = append(versions, words.Count(more, "more file"))
	}
	were := "were"
	if len(versions) == 1 {
		were = "was"
	}
	advice := "remove the package from the repository, and have the index signed again"
	if len(names) > 0 {
		// Put all packages into one command, because any package left over would block the
		// next index.
		rollback := slices.Concat([]string{"rollback"}, names, flags)
		removal := slices.Concat([]string{"publish", "DIR"}, removals)
		if remote != "" {
			rollback = append(rollback, "--remote", remote)
			removal = slices.Concat([]string{"publish", "--remote", remote}, removals)
		}
		var commands words.Invocation
		advice = fmt.Sprintf("an admin goes back to the previous version with `%s`; or the publisher removes the package with `%s`, or with the repository's own tool",
			commands.Elsewhere(rollback...), commands.Elsewhere(removal...))
	}
	return health.Finding{
		Level: health.Warning, Topic: health.Index, Name: r.withdrawnName(), Detail: remote,
		Text:   fmt.Sprintf("the last signed index %v still lists %s, which %s withdrawn", r, words.And(versions), were),
		Advice: "clients can install such a package until a new index is published; " + advice,
	}
}

// OfPackagesWithdrawnByThief is like [OfWithdrawnPackages] for the case that stolen, a key
// that is declared stolen, signed one of the withdrawals. A rollback would finish the
// thief's work, so the advice is to review the withdrawals.
func OfPackagesWithdrawnByThief(r Repository, packages []ListedPackage, stolen attest.VerifierKey) health.Finding {
	var commands words.Invocation
	finding := OfWithdrawnPackages(r, packages, nil, "")
	finding.Advice = fmt.Sprintf("the key of %s is declared stolen, and has signed such a withdrawal, so the package may be good; "+
		"`%s` lists the key's withdrawals, and shows how the admins lift them (docs/operate/stolen-key.md#a-thiefs-withdrawals)",
		stolen.Name(), commands.Elsewhere("list", "--rests-on", stolen.String()))
	return finding
}

// OfRevokedPackages returns the finding that the last signed index lists these rpm
// packages, which a revoked key has signed. packages must not be empty.
func OfRevokedPackages(r Repository, packages []ListedPackage) health.Finding {
	return health.Finding{
		Level: health.Problem, Topic: health.Index, Name: r.revokedName(),
		Text: fmt.Sprintf("the last signed index %v lists %s with the signature of a revoked key, such as %s",
			r, words.Count(len(packages), "package"), path.Base(packages[0].File)),
		Advice: "clients with your current keys cannot install such a package; when the policy has the next key, submit its source again " +
			"and publish the package again, or remove it; `reprosign publish DIR` names the packages (docs/guides/rpm.md#after-a-theft)",
	}
}

// OfUnread returns the finding that the coordinator cannot read an index to check it for
// withdrawn packages.
func OfUnread(r Repository, cause error) health.Finding {
	return health.Finding{
		Level: health.Warning, Topic: health.Index, Name: r.expiryName() + "/unread", Detail: cause.Error(),
		Text:   fmt.Sprintf("files were withdrawn or keys revoked after the index %v was signed, and the coordinator cannot read which packages it lists", r),
		Advice: "the publisher checks the index with `reprosign publish DIR`, where DIR is the repository's directory",
	}
}

// IsExpiry reports whether [OfExpiry] made the finding for this repository.
func (r Repository) IsExpiry(f health.Finding) bool {
	return f.Topic == health.Index && f.Name == r.expiryName()
}

// IsWithdrawal reports whether [OfWithdrawnPackages] made the finding for this repository.
func (r Repository) IsWithdrawal(f health.Finding) bool {
	return f.Topic == health.Index && f.Name == r.withdrawnName()
}

// IsRevocation reports whether [OfRevokedPackages] made the finding for this repository.
func (r Repository) IsRevocation(f health.Finding) bool {
	return f.Topic == health.Index && f.Name == r.revokedName()
}

// IsRemovedKey reports whether [OfRemovedKey] made the finding for this repository.
func (r Repository) IsRemovedKey(f health.Finding) bool {
	return f.Topic == health.Index && f.Name == r.keyName()
}

func appendIfNew(list []string, s string) []string {
	if slices.Contains(list, s) {
		return list
	}
	return append(list, s)
}
