package installcheck

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// offlineTimeout is how long the hook waits for the newest withdrawals (signed statements
// that stop a file) if it needs nothing else from the server.
const offlineTimeout = 15 * time.Second

var (
	errNoAnswer       = fmt.Errorf("the repository did not answer within %v", offlineTimeout)
	errOtherRelations = errors.New(coverage.OtherRelations)
)

// judge sets the verdict of each listing: the entry, in the verified index x, of a package
// that is about to be installed.
func (x *source) judge(ctx context.Context, listings []*listingVerdict) {
	x.judgeByEvidence(ctx, listings)
	if x.rules.Rule != attest.IndexAll || !x.rules.Relations {
		return
	}
	// A file that is refused here can still pass if another source has it. But the package
	// manager may already have followed the relations (dependencies, conflicts and the
	// like) in this index's entry for the file. Under these rules the signer checks the
	// relations of every package, so an honest entry has the same relations as its file. A
	// difference therefore makes the refusal final.
	for _, listing := range listings {
		// Skip a listing that has passed, and one whose package is refused regardless of
		// its evidence.
		if listing.Err == nil || listing.Package.Err != nil {
			continue
		}
		if err := listing.compareEntry(x.rules.Format, true); errors.Is(err, errOtherRelations) {
			listing.Err = x.owner.adviseOfTheft(err)
			listing.final = true
		}
	}
}

// judgeByEvidence sets the verdict of each listing from the evidence of its file. If the
// file has no valid evidence, it looks for an exemption, the admins' permission to install
// the file without evidence.
func (x *source) judgeByEvidence(ctx context.Context, listings []*listingVerdict) {
	r := x.owner
	byFile := map[attest.Digest][]*listingVerdict{}
	for _, listing := range listings {
		listing.Repository = r.name
		listing.Warn = onlyWarn(x.candidates)
		if listing.Package.Err != nil {
			listing.Err = listing.Package.Err
			continue
		}
		byFile[listing.Package.SHA256] = append(byFile[listing.Package.SHA256], listing)
	}
	files := slices.Collect(maps.Keys(byFile))
	if err := x.updateTrust(ctx, files); err != nil {
		for _, listing := range listings {
			listing.Err = err
		}
		return
	}
	// The callback gives the verdicts for a file whose evidence verifies. failures has all
	// other files, which may still be exempt.
	failures := r.obtainEvidence(ctx, x.Index, files, func(file attest.Digest, data []byte) error {
		report, err := x.verifyPackageEvidence(file, data)
		if err != nil {
			return err
		}
		for _, listing := range byFile[file] {
			listing.Rebuilt, listing.Err = x.judgeRebuilt(listing, report)
		}
		return nil
	})
	for file, reason := range failures {
		for _, listing := range byFile[file] {
			listing.Exempt, listing.Err = x.judgeUnverified(listing, reason)
		}
	}
}

// updateTrust tries to download the newest trust file and withdrawals before files are
// installed. It returns an error if no package of the index may be installed. An
// unreachable server causes only a warning.
func (x *source) updateTrust(ctx context.Context, files []attest.Digest) error {
	r := x.owner
	updateCtx := ctx
	// If no file needs evidence from the server, wait for it only briefly.
	if !slices.ContainsFunc(files, x.needsServer) {
		var cancel context.CancelFunc
		updateCtx, cancel = context.WithTimeoutCause(ctx, offlineTimeout, errNoAnswer)
		defer cancel()
	}
	err := r.update(updateCtx, x.Location, x.Mirror)
	// r.home is the repository's own server.
	if errors.Is(err, ErrMissing) && r.home != nil {
		err = r.update(updateCtx, r.home.Location, r.home.Mirror) // this mirror has not copied the evidence
	}
	// The server's trust file contradicts the machine's, or cannot be read by this program.
	if isConflict(err) {
		return err
	}
	if err := r.checkNothingLost(); err != nil {
		return err
	}
	if err != nil {
		r.warnOfStaleTrust(err)
	}
	err = x.verifyAgain(ctx)
	if err != nil {
		return failure.Advise(fmt.Errorf("the index that lists it no longer verifies: %w", err), "update the package lists, and retry")
	}
	return nil
}

// needsServer reports whether the machine has neither stored evidence nor a valid exemption
// for the file's digest.
func (x *source) needsServer(file attest.Digest) bool {
	if osfile.Exists(x.owner.evidencePath(file)) {
		return false
	}
	_, err := x.exemption(file)
	return err != nil
}

// exemption returns the admins' exemption for a file, which lets the file pass without
// evidence. Under the rule KeepExempted, an exemption that has ended can still count.
func (x *source) exemption(file attest.Digest) (evidencelayout.Exemption, error) {
	r := x.owner
	if x.rules.KeepExempted {
		return r.seen.Notices.KeptExemption(file, r.chain.Newest().Admins, attest.At(r.machine.Now()))
	}
	return r.seen.Notices.Exemption(file, r.chain.Newest().Admins, attest.At(r.machine.Now()))
}

// warnOfStaleTrust warns, once per repository and command, that the trust file and the
// withdrawals could not be updated.
func (r *repository) warnOfStaleTrust(reason error) {
	if r.warned {
		return
	}
	r.warned = true
	if failure.StatusOf(reason) == failure.Unavailable {
		// This drops the advice to retry, because the hook continues anyway.
		reason = errors.New(reason.Error())
	}
	r.machine.Warning(fmt.Errorf("%s: this machine may not know the newest withdrawals: %w", r.name, reason))
}

// verifyPackageEvidence verifies that enough operators have built a file for this index.
func (x *source) verifyPackageEvidence(file attest.Digest, data []byte) (*evidence.Report, error) {
	r := x.owner
	bundle, err := evidence.Parse(data)
	if errors.Is(err, attest.ErrMalformed) {
		return nil, fmt.Errorf("its evidence, %s, is damaged: %w", evidencelayout.EvidencePath(r.Suite, file), err)
	}
	if err != nil {
		return nil, err
	}
	report, err := r.batch.Verify(bundle)
	if err != nil {
		return nil, err
	}
	r.policyKeys.addPolicy(report.Policy)
	// The hook does not check the file's OpenPGP signature, because that proves nothing if the key is stolen.
	if decidedName(report, file) == "" {
		return nil, fmt.Errorf("its evidence is about another file, of %s %s", report.Request.Source, report.Request.Version)
	}
	want := verify.Expected{Suite: r.Suite, Operators: r.Operators, Witnessed: r.Witnessed}
	// The index may also list the packages of the suites in Also.
	if slices.Contains(x.rules.Also, report.Request.Suite) {
		want.Suite = report.Request.Suite
	}
	if err := want.CheckRelease(report); err != nil {
		return nil, err
	}
	if err := r.checkThreshold(report); err != nil {
		return nil, err
	}
	return report, nil
}

// decidedName returns the name of a file in the release's decision, or "" if the decision does not list the
// file.
func decidedName(report *evidence.Report, file attest.Digest) string {
	for _, decided := range report.Decision.Files() {
		if decided.SHA256 == file {
			return decided.Name
		}
	}
	return ""
}

// checkThreshold refuses a release that fewer operators have built than the newest policy
// requires. Otherwise the keys of an earlier, weaker policy would be enough for an
// attacker.
func (r *repository) checkThreshold(report *evidence.Report) error {
	newest := newerPolicy(report.Pinned, report.Policy)
	required := evidencelayout.RequiredOperators(&newest.Policy, r.Suite, report.Request.Suite)
	if len(report.Operators) >= required {
		return nil
	}
	err := fmt.Errorf("it was built by %s (%s), and policy %d requires %d",
		words.Count(len(report.Operators), "operator"), strings.Join(report.Operators, ", "), newest.Serial, required)
	return failure.Advise(err, "ask the admins of %s (%s) to have it rebuilt; if they do not know this version, somebody has misused their earlier keys",
		newest.Log.Origin, words.Names(newest.Admins.Keys))
}

// judgeRebuilt gives the verdict on a package whose evidence verifies.
func (x *source) judgeRebuilt(listing *listingVerdict, report *evidence.Report) (*Rebuilt, error) {
	if err := x.owner.checkNotWithdrawn(listing.Package.SHA256, report.Request.Publisher); err != nil {
		return nil, err
	}
	// The relations include name, version and architecture. If the rebuilders voted for the entry's relations,
	// the hook need not read the package.
	if !listing.hasVotedRelations(report) {
		if err := listing.compareEntry(x.rules.Format, x.rules.Relations); err != nil {
			return nil, x.owner.adviseOfTheft(err)
		}
	}
	reproduced := report.Reproduced(decidedName(report, listing.Package.SHA256))
	return &Rebuilt{len(report.Operators), reproduced, report.Unwitnessed, report.Insecure}, nil
}

// hasVotedRelations reports whether the rebuilders voted for exactly the relations that the entry has.
func (l *listingVerdict) hasVotedRelations(report *evidence.Report) bool {
	name := attest.DeriveRelations.NameFor(decidedName(report, l.Package.SHA256))
	listed := attest.SHA256([]byte(l.Entry.Relations))
	return slices.ContainsFunc(report.Decision.Artifacts, func(a attest.Agreed) bool { return a.Name == name && a.SHA256 == listed })
}

// checkNotWithdrawn returns an error if a file has been withdrawn. publisher is the publisher that the file's
// evidence names, or "" if there is no valid evidence.
func (r *repository) checkNotWithdrawn(file attest.Digest, publisher string) error {
	w, withdrawn := r.seen.Notices.Withdrawal(file, publisher)
	if !withdrawn {
		return nil
	}
	return failure.Advise(fmt.Errorf("it was withdrawn by %s %s: %q", w.Role, w.By, w.Reason), "update the package lists: the repository may have a replacement")
}

// judgeUnverified returns the exemption of a package without valid evidence, or else the
// reason to refuse it. evidenceErr is the error from obtaining the evidence.
func (x *source) judgeUnverified(listing *listingVerdict, evidenceErr error) (*evidencelayout.Exemption, error) {
	r := x.owner
	file := listing.Package.SHA256
	if err := r.checkNotWithdrawn(file, ""); err != nil {
		return nil, err
	}
	e, err := x.exemptionOf(listing.Entry)
	if errors.Is(err, evidencelayout.ErrNotExempt) {
		return nil, x.adviseOnPackage(file, evidenceErr)
	}
	if err != nil {
		return nil, failure.Advise(fmt.Errorf("%w, and %w", evidenceErr, err), "ask the repository's admins to exempt it again")
	}
	if err := x.checkExempt(listing, e); err != nil {
		return nil, err
	}
	return &e, nil
}

// adviseOnPackage adds advice to the reason why a package does not verify. It suggests the command allow only
// if the index's rule lets an honest repository list packages without evidence.
func (x *source) adviseOnPackage(file attest.Digest, unverified error) error {
	r := x.owner
	switch {
	case len(failure.Advice(unverified)) > 0:
		return unverified
	case errors.Is(unverified, evidence.ErrStolen):
		return failure.Advise(unverified, "update the package lists: the admins know of the theft, and may have published a replacement")
	case !errors.Is(unverified, ErrMissing):
		return r.adviseOfTheft(unverified)
	// From here on, the evidence is missing.
	case x.rules.Rule == attest.IndexAll:
		return r.adviseOfTheft(failure.Advise(unverified, "a mirror that is being updated can cause this too; in that case, retry in a few minutes"))
	}
	unverified = failure.Advise(unverified, "only if you trust this file: %s", r.machine.Command("allow", r.name, file.String()))
	return failure.Advise(unverified, "under its rule %s, the repository may list packages that were not rebuilt, and these cannot be distinguished from forgeries", x.rules.Rule)
}

// compareEntry is [listingVerdict.compareWithPackage], but skips what pacman checks itself.
// The hook does not rely on the signer's comparison, because an attacker with the signer's
// key could offer a genuine package under another name or a higher version, or make it
// remove other packages.
func (l *listingVerdict) compareEntry(manager policy.IndexFormat, checkRelations bool) error {
	if manager == policy.IndexPacman && !checkRelations {
		return nil // pacman has compared name and version
	}
	return l.compareWithPackage(manager, checkRelations)
}

// compareWithPackage reads the package, and compares its name, version and architecture
// with the index's entry. If checkRelations is true, its relations must match too.
func (l *listingVerdict) compareWithPackage(manager policy.IndexFormat, checkRelations bool) error {
	format, err := indexformat.Lookup(manager)
	if err != nil {
		return err
	}
	f, err := os.Open(l.Package.Path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	e := l.Entry
	relations, err := packaging.Relations(f, info.Size(), format.PackageKind)
	// The relations include name, version and architecture, so equal relations settle
	// everything.
	if err == nil && string(relations) == e.Relations {
		return nil
	}
	d, err := packaging.Read(f, info.Size(), format.PackageKind)
	switch {
	case err != nil:
		return err
	case d.Name != e.Name || d.Version != e.Version || d.Architecture != e.Architecture:
		return fmt.Errorf("the index gives this name and version to the package %s %s (%s)", d.Name, d.Version, d.Architecture)
	case checkRelations:
		return errOtherRelations
	}
	return nil
}
