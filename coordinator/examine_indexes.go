package coordinator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/repo/indexhealth"
	"github.com/reprosign/reprosign/internal/repo/served"
	"github.com/reprosign/reprosign/internal/service/health"
)

// searchWait is how long one examination waits for the background searches through the
// package lists of signed indexes. A search that takes longer continues, and a later
// examination reports its result.
const searchWait = time.Second

// hostsTimeout bounds the query of [Examiner.withCurrentHosts], which a probe may be waiting for.
const hostsTimeout = 300 * time.Millisecond

// withCurrentHosts returns cached findings with those about hosts read again, if there are any.
// Every publication causes such a finding for a moment, and a script may run doctor right after it.
func (e *Examiner) withCurrentHosts(ctx context.Context, cached []health.Finding) []health.Finding {
	if !slices.ContainsFunc(cached, indexhealth.IsAboutHost) {
		return cached
	}
	ctx, cancel := context.WithTimeout(ctx, hostsTimeout)
	defer cancel()
	hosts, err := e.config.Store.HostRecords(ctx)
	if err != nil {
		return cached
	}
	return append(slices.DeleteFunc(slices.Clone(cached), indexhealth.IsAboutHost), served.Findings(&e.config.Trust.Newest().Policy, hosts)...)
}

// examineIndexes reports on the last signed version of each index: whether its host has it,
// when it expires, whether its key is still in the policy, which of its packages have since
// been withdrawn or had their signing key revoked, and which released software it lacks.
func (e *Examiner) examineIndexes(ctx context.Context) ([]health.Finding, error) {
	signed, err := currentIndexes(ctx, e.config.Store, e.config.Trust)
	if err != nil {
		return nil, err
	}
	hosts, err := e.config.Store.HostRecords(ctx)
	if err != nil {
		return nil, err
	}
	// Clients do not get the index of a backup, so its faults would lead to wrong advice.
	indexes := slices.DeleteFunc(slices.Clone(signed), func(x currentIndex) bool {
		host := hostOf(hosts, bus.IndexName{Suite: x.Suite, Index: x.Index})
		return served.Compare(host.Served, host.Last) == served.Ahead
	})

	// Start all searches for withdrawn and revoked packages before waiting for any.
	// Replacing e.searches drops those of indexes that are no longer current.
	searches := map[attest.Digest]*stoppedSearch{}
	for _, x := range indexes {
		searches[x.decision], err = e.searchStopped(ctx, x)
		if err != nil {
			return nil, err
		}
	}
	e.searches = searches

	waiting, cancel := context.WithTimeout(ctx, searchWait)
	defer cancel()
	newest := &e.config.Trust.Newest().Policy
	findings := served.Findings(newest, hosts)
	for _, x := range indexes {
		repository := indexhealth.Repository{Suite: x.Suite, Index: x.Index}
		remote := served.RemoteOf(hostOf(hosts, bus.IndexName(repository)))
		if !x.ValidUntil.IsZero() {
			findings = append(findings, indexhealth.OfExpiry(repository, x.Date, x.ValidUntil, time.Now()))
		}
		signers, err := e.config.Store.IndexSigners(ctx, x.decision)
		if err != nil {
			return nil, err
		}
		if allCertificatesRemoved(signers, newest, repository) {
			findings = append(findings, indexhealth.OfRemovedKey(repository))
		}
		listed, err := searches[x.decision].await(waiting)
		if err != nil {
			findings = append(findings, indexhealth.OfUnread(repository, err))
		}
		if len(listed.withdrawn) > 0 {
			finding, err := e.examineWithdrawn(ctx, repository, remote, listed, newest)
			if err != nil {
				return nil, err
			}
			findings = append(findings, finding)
		}
		if len(listed.revoked) > 0 {
			findings = append(findings, indexhealth.OfRevokedPackages(repository, listed.revoked))
		}
	}
	return append(findings, e.examineProducts(waiting, newest, signed)...), nil
}

// examineWithdrawn returns the finding about the withdrawn packages that an index still
// lists. If a key signed one of the withdrawals after it was stolen, the finding blames the
// thief. remote is the address of the index's host, or "".
func (e *Examiner) examineWithdrawn(ctx context.Context, r indexhealth.Repository, remote string, listed stoppedPackages, newest *policy.Policy) (health.Finding, error) {
	withdrawals, err := e.config.Store.WithdrawalsCovering(ctx, listed.withdrawnFiles)
	if err != nil {
		return health.Finding{}, err
	}
	for _, stolen := range newest.Stolen {
		// stolen.Since is the index of the first log entry at which the key no longer
		// counts.
		isByThief := func(w LoggedWithdrawal) bool {
			return w.Entry >= stolen.Since && len(w.Statement.SignedBy([]attest.VerifierKey{stolen.Key})) > 0
		}
		if slices.ContainsFunc(withdrawals, isByThief) {
			return indexhealth.OfPackagesWithdrawnByThief(r, listed.withdrawn, stolen.Key), nil
		}
	}
	return indexhealth.OfWithdrawnPackages(r, listed.withdrawn, indexhealth.FlagsFor(newest, r), remote), nil
}

// allCertificatesRemoved reports whether p no longer lists any of fingerprints as a
// certificate for the index of r.
func allCertificatesRemoved(fingerprints []string, p *policy.Policy, r indexhealth.Repository) bool {
	suite, err := p.Suite(r.Suite)
	if err != nil {
		return false // A new policy has just removed the suite.
	}
	hasSigned := func(c policy.Certificate) bool { return slices.Contains(fingerprints, c.Fingerprint) }
	return !slices.ContainsFunc(suite.IndexCertificates(r.Index), hasSigned)
}

// searchTimeout bounds the search in one index.
const searchTimeout = 10 * time.Minute

// LoggedWithdrawal is a withdrawal with the index of its log entry.
type LoggedWithdrawal struct {
	Statement *attest.Envelope
	Entry     int64
}

// stoppedPackages are the packages of a signed index that the next index may not list,
// because they were withdrawn or their signing key was revoked.
type stoppedPackages struct {
	withdrawn      []indexhealth.ListedPackage
	withdrawnFiles []attest.Digest             // the digests of the packages in withdrawn
	revoked        []indexhealth.ListedPackage // rpms that contain the signature of a revoked key
}

// stoppedSearch looks for withdrawn files and revoked certificates in the lists of a signed index.
type stoppedSearch struct {
	files        []attest.Digest // sorted
	certificates []string        // sorted
	previous     stoppedPackages // the result of the search that this one replaces
	done         chan struct{}

	// These may be read when done is closed.
	found stoppedPackages
	err   error
}

// searchStopped returns a search for the withdrawn or revoked packages in x. If there is
// nothing to look for, the search is already done. Otherwise it reuses the previous search
// if that is still running or still valid, or starts a new one in the background.
//
// A distribution's package lists are large, so the examiner avoids reading them. The signer
// signs no index that lists a stopped package, so only later withdrawals and revocations
// matter. While these stay the same, so does the result.
func (e *Examiner) searchStopped(ctx context.Context, x currentIndex) (*stoppedSearch, error) {
	files, err := e.config.Store.WithdrawnSince(ctx, x.decision)
	if err != nil {
		return nil, err
	}
	next := &stoppedSearch{files: files, done: make(chan struct{})}
	// Only an rpm index records which key has signed a package.
	if x.rules.Format == policy.IndexRPM {
		next.certificates, err = e.config.Store.RevokedSince(ctx, x.decision)
		if err != nil {
			return nil, err
		}
	}
	if len(next.files) == 0 && len(next.certificates) == 0 {
		close(next.done)
		return next, nil
	}
	if last := e.searches[x.decision]; last != nil {
		if !last.isDone() || last.hasResultOf(next) {
			return last, nil
		}
		next.previous = last.found
	}
	go next.run(context.WithoutCancel(ctx), e.config.Store, x)
	return next, nil
}

// hasResultOf reports whether the finished search s succeeded with the same inputs as next,
// so that next need not run.
func (s *stoppedSearch) hasResultOf(next *stoppedSearch) bool {
	return s.err == nil && slices.Equal(s.files, next.files) && slices.Equal(s.certificates, next.certificates)
}

func (s *stoppedSearch) run(ctx context.Context, store Store, x currentIndex) {
	defer close(s.done)
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	unseen := make(map[attest.Digest]bool, len(s.files)) // several lists can name one file
	for _, file := range s.files {
		unseen[file] = true
	}
	s.err = readPackages(ctx, store, x.rules, x.File, func(e repoindex.Entry) error {
		switch {
		case unseen[e.SHA256]:
			delete(unseen, e.SHA256)
			s.found.withdrawn = append(s.found.withdrawn, printablePackage(e))
			s.found.withdrawnFiles = append(s.found.withdrawnFiles, e.SHA256)
		case s.hasRevokedSignature(e):
			s.found.revoked = append(s.found.revoked, printablePackage(e))
		}
		return ctx.Err()
	})
}

func (s *stoppedSearch) hasRevokedSignature(e repoindex.Entry) bool {
	if len(s.certificates) == 0 {
		return false
	}
	location, _ := pkgname.ParseRPMPath(e.File) // readPackages has already rejected invalid paths
	return slices.Contains(s.certificates, location.Certificate)
}

func printablePackage(e repoindex.Entry) indexhealth.ListedPackage {
	return indexhealth.ListedPackage{
		Name: attest.CleanReason(e.Name), Version: attest.CleanReason(e.Version), File: attest.CleanReason(e.File), Irregular: e.Irregular != "",
	}
}

func (s *stoppedSearch) isDone() bool { return isClosed(s.done) }

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// await returns the packages that the search has found. If ctx ends first, it returns the previous result.
func (s *stoppedSearch) await(ctx context.Context) (stoppedPackages, error) {
	select {
	case <-s.done:
	case <-ctx.Done():
	}
	if !s.isDone() {
		return s.previous, nil
	}
	return s.found, s.err
}

// A listing reads the packages of one signed index in the background, so that a large index
// does not hold up the other health findings.
type listing struct {
	done chan struct{}

	// These may be read when done is closed.
	packages []indexhealth.Package
	err      error
}

func (l *listing) read(ctx context.Context, store Store, x currentIndex) {
	defer close(l.done)
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	found := map[indexhealth.Package]bool{}
	l.err = readPackages(ctx, store, x.rules, x.File, func(e repoindex.Entry) error {
		found[indexhealth.Package{Name: e.Name, Source: e.Source, Version: e.Version}] = true
		return ctx.Err()
	})
	l.packages = slices.Collect(maps.Keys(found))
}

// await waits until the listing is done or ctx ends, and reports whether it is done.
func (l *listing) await(ctx context.Context) bool {
	select {
	case <-l.done:
	case <-ctx.Done():
	}
	return isClosed(l.done)
}

// examineProducts reports the package formats in which a product has no package, or only
// older versions than in another format. A product is the software that one of a suite's
// rules for Git tags covers. indexes are the last signed indexes. A suite whose indexes are
// still being read when ctx ends is left to a later examination.
func (e *Examiner) examineProducts(ctx context.Context, newest *policy.Policy, indexes []currentIndex) []health.Finding {
	e.updateListings(ctx, newest, indexes)
	var findings []health.Finding
	for i := range newest.Suites {
		findings = append(findings, e.examineProductsOf(ctx, &newest.Suites[i], indexes)...)
	}
	return findings
}

// updateListings keeps one listing for each of indexes that can contain products, and drops
// the other listings. It starts those that are missing, and restarts those that have
// failed.
func (e *Examiner) updateListings(ctx context.Context, newest *policy.Policy, indexes []currentIndex) {
	listings := map[attest.Digest]*listing{}
	for _, x := range indexes {
		suite, err := newest.Suite(x.Suite)
		if err != nil || !indexhealth.HasProducts(suite, x.rules.Format) {
			continue
		}
		l := e.listings[x.decision]
		if l == nil || isClosed(l.done) && l.err != nil {
			l = &listing{done: make(chan struct{})}
			go l.read(context.WithoutCancel(ctx), e.config.Store, x)
		}
		listings[x.decision] = l
	}
	e.listings = listings
}

func (e *Examiner) examineProductsOf(ctx context.Context, suite *policy.Suite, indexes []currentIndex) []health.Finding {
	listed := map[policy.IndexFormat][]indexhealth.Package{}
	for _, index := range suite.Indexes {
		listed[index.Format] = nil // The index may never have been signed.
	}
	for _, x := range indexes {
		l := e.listings[x.decision]
		if l == nil || x.Suite != suite.Name {
			continue
		}
		if !l.await(ctx) {
			return nil
		}
		if l.err != nil {
			return []health.Finding{indexhealth.OfUnlisted(suite.Name, l.err)}
		}
		listed[x.rules.Format] = append(listed[x.rules.Format], l.packages...)
	}
	var findings []health.Finding
	for _, gap := range indexhealth.FindGaps(suite, listed) {
		findings = append(findings, gap.Finding())
	}
	return findings
}

// exemptionNotice is how long before the end of an exemption the warning begins. An
// exemption is the admins' temporary permission for an index to list a package that was not
// rebuilt. It names either one file or, as an exemption by name, all versions of a package.
const exemptionNotice = 14 * 24 * time.Hour

// endedNameNotice is how long after the end of an exemption by name the warning stays. The coordinator
// does not know whether an index still lists the packages.
const endedNameNotice = 7 * 24 * time.Hour

// examineExemptions warns of exemptions that end soon. Several admins must sign a new one, which takes days.
func (e *Examiner) examineExemptions(ctx context.Context, p *policy.Policy, now attest.Time) ([]health.Finding, error) {
	files, err := e.config.Reader.Exemptions(ctx)
	if err != nil {
		return nil, err
	}
	names, err := e.config.Reader.RecentNameExemptions(ctx, endedNameNotice)
	if err != nil {
		return nil, err
	}
	soon := now.Add(exemptionNotice)
	files = slices.DeleteFunc(files, func(x Exemption) bool { return x.Until > soon })

	var findings []health.Finding
	if len(files) > 0 {
		findings = append(findings, ofEndingFiles(p, files))
	}
	return append(findings, ofNameExemptions(p, names, now)...), nil
}

// ofEndingFiles returns the finding about file exemptions that end soon. It is only a note
// if every index of p has keep_exempted, which lets listed files stay after their exemption
// ends. Otherwise it is a warning.
func ofEndingFiles(p *policy.Policy, ending []Exemption) health.Finding {
	advice := "listed files stay; the admins need `reprosign index exempt` again only for files that are not listed yet"
	if keepsAllExempted(p) {
		f := ofEndingExemptions(p, "file", len(ending), ending[0].Until, advice)
		f.Level = health.Note
		return f
	}
	// An index with the rule "report" tolerates packages that were not rebuilt. But without
	// an exemption, even it refuses a version that a rollback has brought back.
	advice += "; without keep_exempted, a version that a rollback has brought back is refused until `reprosign rollback` renews its exemption"
	return ofEndingExemptions(p, "file", len(ending), ending[0].Until, advice)
}

// renewNames is the last part of the advice about exemptions by name.
const renewNames = "the admins renew it with `reprosign index exempt --suite SUITE --packages-from FILE`"

// ofNameExemptions returns findings about exemptions by name that end soon, that have
// ended, or that have no effect because no index of their suite allows them.
func ofNameExemptions(p *policy.Policy, names []NameExemption, now attest.Time) (findings []health.Finding) {
	var ignored, ended, ending []NameExemption
	for _, x := range names {
		switch {
		case !allowsNameExemptions(p, x.Suite):
			ignored = append(ignored, x)
		case x.Until <= now:
			ended = append(ended, x)
		case x.Until <= now.Add(exemptionNotice):
			ending = append(ending, x)
		}
	}
	if len(ending) > 0 {
		advice := "listed files stay, but new versions are refused, and machines with reprosign-verify refuse the listed files too; " + renewNames
		findings = append(findings, ofEndingExemptions(p, "package name", countNames(ending), ending[0].Until, advice))
	}
	if len(ended) > 0 {
		findings = append(findings, ofEndedNames(p, ended))
	}
	if len(ignored) > 0 {
		findings = append(findings, health.Finding{
			Level: health.Note, Topic: health.Exemption, Name: "ignored package name",
			Text:   fmt.Sprintf("the exemption of %s does not count, because no index of the suite has exempt_names", words.Count(countNames(ignored), "package name")),
			Advice: "under the rule all, an index that still lists such a package is refused; remove the package, or run `reprosign policy edit --exempt-names on`",
		})
	}
	return findings
}

func ofEndedNames(p *policy.Policy, ended []NameExemption) health.Finding {
	advice := "machines with reprosign-verify refuse such packages unless they were rebuilt"
	if refusesEndedExemptions(p) {
		advice += ", and an index without keep_exempted that still lists them is refused"
	}
	last := ended[len(ended)-1].Until
	return health.Finding{
		Level: health.Warning, Topic: health.Exemption, Name: "ended package name",
		Text:   fmt.Sprintf("the exemption of %s has ended, at the latest on %s", words.Count(countNames(ended), "package name"), last.Time().UTC().Format(time.DateOnly)),
		Advice: advice + "; if they are still listed, " + renewNames + "; this warning stays for a week",
	}
}

func countNames(exemptions []NameExemption) (count int) {
	for _, x := range exemptions {
		count += len(x.Packages)
	}
	return count
}

// allowsNameExemptions reports whether p contains suite, and an index of that suite has
// exempt_names.
func allowsNameExemptions(p *policy.Policy, suite string) bool {
	s, err := p.Suite(suite)
	return err == nil && slices.ContainsFunc(s.Indexes, func(x policy.Index) bool { return x.ExemptNames })
}

// ofEndingExemptions returns the warning that the exemptions of count items end soon.
// noun names an item, such as "file". If an index of p refuses packages whose exemption
// has ended, the warning says so and does not use advice.
func ofEndingExemptions(p *policy.Policy, noun string, count int, earliestEnd attest.Time, advice string) health.Finding {
	if refusesEndedExemptions(p) {
		advice = "an index that still lists such a file is then refused; the admins renew it with `reprosign index exempt`, " +
			"or let listed files stay with `reprosign policy edit --keep-exempted on`, which requires policy format 5"
	}
	return health.Finding{
		Level: health.Warning, Topic: health.Exemption, Name: noun, Ends: earliestEnd, Advice: advice,
		Text: fmt.Sprintf("the exemption of %s ends within two weeks, at the earliest on %s", words.Count(count, noun), earliestEnd.Time().UTC().Format(time.DateOnly)),
	}
}

// refusesEndedExemptions reports whether an index of p is refused if it lists a package
// that was not rebuilt and whose exemption has ended.
func refusesEndedExemptions(p *policy.Policy) bool {
	return slices.ContainsFunc(p.Suites, func(s policy.Suite) bool {
		return slices.ContainsFunc(s.Indexes, func(x policy.Index) bool { return !x.KeepExempted && x.Rule != attest.IndexReport })
	})
}

// keepsAllExempted reports whether every index of p has keep_exempted.
func keepsAllExempted(p *policy.Policy) bool {
	return !slices.ContainsFunc(p.Suites, func(s policy.Suite) bool {
		return slices.ContainsFunc(s.Indexes, func(x policy.Index) bool { return !x.KeepExempted })
	})
}
