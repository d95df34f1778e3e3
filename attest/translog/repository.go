package translog

import (
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// indexName is a repository index of a suite.
type indexName struct{ suite, index string }

// indexDecisionState is the follower's record of a decision about a repository index. The
// decision's lists Removed and Barred are nil here. They are kept in history, which all
// decisions about the same index share.
type indexDecisionState struct {
	logIndex     int64 // entry in the log
	decision     attest.IndexDecision
	history      *history
	number       int         // among the decisions about its index, from 1
	certificates []string    // fingerprints of the certificates that have signed under it
	repeats      bool        // see [IndexState].Repeats
	late         bool        // its policy had ended when it was logged
	reportedAt   attest.Time // time of the last decision under [attest.IndexReport], the rule that requires no rebuilds; or zero
}

// IndexState is a logged decision about a repository index, together with its signing
// status.
type IndexState struct {
	Index     int64 // number of the decision's log entry, from 0
	Statement attest.Digest
	Decision  attest.IndexDecision
	Signed    bool // whether the log has signatures on it
	// Repeats is true if the decision has a predecessor with the same number of packages,
	// and lists no file as removed or as barred (replaced by another version). An example
	// is the decision about pacman's database with file lists, which follows the decision
	// about the plain database.
	Repeats bool
	Late    bool // its policy had ended when it was logged; see [Fact].Late
}

// Newest returns the newest decision about an index of a suite, or false if there is none.
func (f *Follower) Newest(suite, index string) (s IndexState, ok bool) {
	h := f.state.indexes[indexName{suite, index}]
	if h == nil {
		return s, false
	}
	return f.IndexDecision(h.newest)
}

// IndexDecision returns the decision about an index with this digest, or false if the log
// does not contain it.
func (f *Follower) IndexDecision(statement attest.Digest) (s IndexState, ok bool) {
	d, known := f.state.indexDecisions[statement]
	if !known {
		return s, false
	}
	return IndexState{Index: d.logIndex, Statement: statement, Decision: d.decision, Signed: len(d.certificates) > 0, Repeats: d.repeats, Late: d.late}, true
}

// readIndexDecision reads a decision about a repository index. Each decision must name the newest
// decision as its predecessor, so an index never moves back. If two decisions name the same predecessor,
// only the first in the log counts.
//
// It fills in r.fact and does not change the follower. An error from problemf marks the
// entry as invalid. For a valid entry, [followerState.learnIndexDecision] then applies the
// fact.
func (r *entryReader) readIndexDecision() error {
	d, err := attest.ParseIndexDecision(r.entry.Envelope.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	version, err := r.namedPolicy("decision about an index", d.Policy, d.PolicySerial)
	if err != nil {
		return err
	}
	if err := r.authenticate(KindIndexDecision, d.Signer, (*policy.Policy).SignerKey, &version.Policy); err != nil {
		return err
	}
	r.fact.Index = &IndexFact{r.entry.Envelope.Payload}
	suite, err := version.Suite(d.Suite)
	if err != nil {
		return problemf("decision about an index: %w", err)
	}
	rules, err := suite.Index(d.Index)
	if err != nil {
		return problemf("decision about an index: %w", err)
	}
	newest, hasNewest := r.f.Newest(d.Suite, d.Index)
	if rules.Rule != d.Rule {
		return problemf("index %s of %s is decided by rule %s, its policy says %s", d.Index, d.Suite, d.Rule, rules.Rule)
	}
	if d.Decided >= version.Expires {
		return problemf("index %s of %s is decided after policy %d had expired", d.Index, d.Suite, version.Serial)
	}
	// For the first decision about an index, both digests must be zero.
	if d.Previous != newest.Statement {
		return problemf("decision about index %s of %s does not follow the newest one", d.Index, d.Suite)
	}
	if hasNewest && version.Serial < newest.Decision.PolicySerial {
		return problemf("index %s of %s is decided under policy %d, the one before it under policy %d", d.Index, d.Suite, version.Serial, newest.Decision.PolicySerial)
	}
	if hasNewest && !comesAfter(d, newest.Decision) {
		return problemf("index %s of %s is older than the one before it, or as old", d.Index, d.Suite)
	}
	r.fact.Late = r.f.policies.whyLate(version, d.Decided)
	return nil
}

// comesAfter reports whether the times in d allow it to follow previous. d must not be
// decided earlier than previous, and if its index has a date, that date must be later.
func comesAfter(d, previous attest.IndexDecision) bool {
	if d.Decided < previous.Decided {
		return false
	}
	return d.Date.IsZero() || d.Date > previous.Date
}

// readIndexSigned reads a signer's statement that it has signed a decided index.
func (r *entryReader) readIndexSigned() error {
	s, err := attest.ParseIndexSigned(r.entry.Envelope.Payload)
	if err != nil {
		return problemf("%w", err)
	}
	if err := r.authenticate(KindIndexSigned, s.Signer, (*policy.Policy).SignerKey, r.policiesSoFar()...); err != nil {
		return err
	}
	r.fact.Index = &IndexFact{r.entry.Envelope.Payload}
	d, known := r.f.state.indexDecisions[s.Decision]
	if !known || d.logIndex != s.LogIndex {
		return problemf("signatures on a decision about an index that is not at log entry %d", s.LogIndex)
	}
	if d.late && !r.isSignerInForce(s.Signer) {
		return problemf("signatures on the late decision at log entry %d, by a key that is not in force", d.logIndex)
	}
	// A further statement about the same decision is valid only during a key rotation.
	if len(d.certificates) > 0 && !r.isNextCertificate(d, s.Certificate) {
		return problemf("signatures on index %s of %s, decided at entry %d, are in the log already", d.decision.Index, d.decision.Suite, d.logIndex)
	}
	return nil
}

// isNextCertificate reports whether the certificates that have already signed under d,
// followed by certificate, are exactly those that d's policy lists for the index. This
// permits the second signature during a key rotation. Any other repeated statement could
// hide a secret signature from monitors, which compare the signing device's counter with
// the log.
func (r *entryReader) isNextCertificate(d *indexDecisionState, certificate string) bool {
	version, known := r.f.Chain().ByDigest(d.decision.Policy)
	if !known {
		return false
	}
	suite, err := version.Suite(d.decision.Suite)
	if err != nil {
		return false
	}
	fingerprints := append(slices.Clone(d.certificates), certificate)
	return slices.EqualFunc(suite.IndexCertificates(d.decision.Index), fingerprints, func(c policy.Certificate, fingerprint string) bool {
		return c.Fingerprint == fingerprint
	})
}

// IndexDecision returns the decision in a fact of [KindIndexDecision].
func (f *Fact) IndexDecision() (attest.IndexDecision, error) {
	if f.Index == nil {
		return attest.IndexDecision{}, errInconsistentFact
	}
	return attest.ParseIndexDecision(f.Index.Payload)
}

// IndexSigned returns the statement in a fact of [KindIndexSigned].
func (f *Fact) IndexSigned() (attest.IndexSigned, error) {
	if f.Index == nil {
		return attest.IndexSigned{}, errInconsistentFact
	}
	return attest.ParseIndexSigned(f.Index.Payload)
}

// learnIndexDecision adds the decision in fact, which is log entry number at, to the state.
// It returns errInconsistentFact if the decision is known, or does not follow the newest
// one.
func (x *followerState) learnIndexDecision(at int64, fact *Fact) error {
	d, err := fact.IndexDecision()
	if err != nil {
		return err
	}
	if _, twice := x.indexDecisions[fact.Statement]; twice {
		return errInconsistentFact
	}
	name := indexName{d.Suite, d.Index}
	h := x.indexes[name]
	if h == nil {
		h = newHistory()
		x.indexes[name] = h
	}
	if d.Previous != h.newest {
		return errInconsistentFact
	}
	before := x.indexDecisions[d.Previous]
	repeats := before != nil && len(d.Removed)+len(d.Barred) == 0 && d.Counts.Packages == before.decision.Counts.Packages
	h.add(fact.Statement, d)
	// The history now holds both lists, so do not store them a second time.
	d.Removed = nil
	d.Barred = nil
	state := &indexDecisionState{logIndex: at, decision: d, history: h, number: h.decisions, repeats: repeats, late: fact.Late != ""}
	if d.Rule == attest.IndexReport {
		state.reportedAt = d.Decided
	} else if before != nil {
		state.reportedAt = before.reportedAt
	}
	x.indexDecisions[fact.Statement] = state
	return nil
}

// learnIndexSigned records in the state that a certificate has signed a decided index.
func (x *followerState) learnIndexSigned(fact *Fact) error {
	s, err := fact.IndexSigned()
	if err != nil {
		return err
	}
	d, known := x.indexDecisions[s.Decision]
	if !known {
		return errInconsistentFact
	}
	d.certificates = append(d.certificates, s.Certificate)
	// List the decision as signed only once, even if two certificates sign under it.
	if len(d.certificates) == 1 {
		d.history.signed[d.decision.File] = append(d.history.signed[d.decision.File], s.Decision)
	}
	return nil
}

// Indexes returns a pair of suite and index name for each repository index with a decision,
// sorted.
func (f *Follower) Indexes() [][2]string {
	var all [][2]string
	for name := range f.state.indexes {
		all = append(all, [2]string{name.suite, name.index})
	}
	slices.SortFunc(all, func(a, b [2]string) int { return slices.Compare(a[:], b[:]) })
	return all
}

// history records the files that the decisions about one repository index list as having
// left it. A decision lists such a file as removed if no other version took its place, and
// as barred if one did. A removed file may return, but a barred file normally may not,
// because that would undo an upgrade. Files and packages are identified by an [attest.Key].
//
// The decisions are numbered from 1, so that a query can ask for the state as of any
// earlier decision without replaying the decisions before it.
type history struct {
	newest     attest.Digest // statement of the newest decision
	decisions  int
	times      []attest.Time                        // the time of each decision; decision n is times[n-1]
	removed    map[attest.Key][]removal             // by package
	barred     map[attest.Key][]int                 // by file, the decisions that barred it
	departures map[attest.Key][]int                 // by file, the decisions that removed or barred it
	signed     map[attest.IndexFile][]attest.Digest // by index file, the decisions under which it was signed
}

// removal is a file that a decision lists as removed.
type removal struct {
	file     attest.Key
	decision int
}

func newHistory() *history {
	return &history{
		removed:    map[attest.Key][]removal{},
		barred:     map[attest.Key][]int{},
		departures: map[attest.Key][]int{},
		signed:     map[attest.IndexFile][]attest.Digest{},
	}
}

// add records the next decision, with the files that it removes and bars.
func (h *history) add(statement attest.Digest, d attest.IndexDecision) {
	h.newest = statement
	h.decisions++
	h.times = append(h.times, d.Decided)
	for _, r := range d.Removed {
		h.departures[r.File] = append(h.departures[r.File], h.decisions)
		h.removed[r.Package] = append(h.removed[r.Package], removal{r.File, h.decisions})
	}
	for _, file := range d.Barred {
		h.departures[file] = append(h.departures[file], h.decisions)
		h.barred[file] = append(h.barred[file], h.decisions)
	}
}

// barredIn reports whether file was barred by a decision with a number from first to last,
// inclusive.
func (h *history) barredIn(file attest.Key, first, last int) bool {
	return slices.ContainsFunc(h.barred[file], func(n int) bool { return first <= n && n <= last })
}

// removedAsOf returns the files of pkg that count as removed after the decision with the
// given number: they were removed by it or earlier, and not barred between their removal
// and that decision.
func (h *history) removedAsOf(decision int, pkg attest.Key) (files []attest.Key) {
	for _, r := range h.removed[pkg] {
		if r.decision <= decision && !h.barredIn(r.file, r.decision, decision) {
			files = append(files, r.file)
		}
	}
	return files
}

// Removed returns the files of pkg that an index's decisions, up to the one with the given
// digest, list as removed and have not barred since. Such files may be listed again, and
// some may already be. See [attest.IndexDecision].
func (f *Follower) Removed(decision attest.Digest, pkg attest.Key) []attest.Key {
	d := f.state.indexDecisions[decision]
	if d == nil {
		return nil
	}
	return d.history.removedAsOf(d.number, pkg)
}

// EverRemoved is [Follower.Removed], but also returns the files that were barred after their removal.
func (f *Follower) EverRemoved(decision attest.Digest, pkg attest.Key) []attest.Key {
	d := f.state.indexDecisions[decision]
	if d == nil {
		return nil
	}
	var files []attest.Key
	for _, r := range d.history.removed[pkg] {
		if r.decision <= d.number {
			files = append(files, r.file)
		}
	}
	return files
}

// LeftAt returns the time of the last decision that lists file as removed or barred, among
// an index's decisions up to the one with the given digest. It returns zero if there is
// none.
func (f *Follower) LeftAt(decision attest.Digest, file attest.Key) attest.Time {
	d := f.state.indexDecisions[decision]
	if d == nil {
		return 0
	}
	for _, number := range slices.Backward(d.history.departures[file]) {
		if number <= d.number {
			return d.history.times[number-1]
		}
	}
	return 0
}

// Barred reports whether one of an index's decisions, up to the one with the given digest,
// lists file as barred.
func (f *Follower) Barred(decision attest.Digest, file attest.Key) bool {
	d := f.state.indexDecisions[decision]
	return d != nil && d.history.barredIn(file, 1, d.number)
}

// Replaced yields the name and the key of each decided file of suite for which
// [Follower.Barred] is true, in no particular order. It scans all files of the suite.
func (f *Follower) Replaced(decision attest.Digest, suite string) iter.Seq2[string, attest.Key] {
	return func(yield func(string, attest.Key) bool) {
		for name, o := range f.state.names[suite] {
			file := attest.KeyOf(f.state.files[o.file])
			if f.Barred(decision, file) && !yield(name, file) {
				return
			}
		}
	}
}

// ReportedAt returns the time at which an index was last decided under the rule
// [attest.IndexReport], as of the index decision with the given digest. It returns zero if
// that never happened.
func (f *Follower) ReportedAt(decision attest.Digest) attest.Time {
	d := f.state.indexDecisions[decision]
	if d == nil {
		return 0
	}
	return d.reportedAt
}

// Left returns all removed and all barred files of an index as of its newest decision; see
// [Follower.Removed] and [Follower.Barred]. The caller may modify the maps, which are nil
// if the index has no decision.
func (f *Follower) Left(suite, index string) (removed map[attest.Removed]struct{}, barred map[attest.Key]struct{}) {
	h := f.state.indexes[indexName{suite, index}]
	if h == nil {
		return nil, nil
	}
	removed = map[attest.Removed]struct{}{}
	barred = map[attest.Key]struct{}{}
	for pkg := range h.removed {
		for _, file := range h.removedAsOf(h.decisions, pkg) {
			removed[attest.Removed{Package: pkg, File: file}] = struct{}{}
		}
	}
	for file := range h.barred {
		barred[file] = struct{}{}
	}
	return removed, barred
}

// SignedIndex reports whether the log has a signature on exactly this file for the named
// index of suite. except is the digest of a decision whose signatures do not count.
func (f *Follower) SignedIndex(suite, index string, file attest.IndexFile, except attest.Digest) bool {
	h := f.state.indexes[indexName{suite, index}]
	return h != nil && slices.ContainsFunc(h.signed[file], func(d attest.Digest) bool { return d != except })
}

// DecidedFile returns the SHA-256 of the decided file called name in suite, or false if
// there is none. A file is decided if the log has a decision to sign it.
//
// Several decisions can contain the same name. The first of them owns the name, and the
// methods that look up a decided file by its name answer from the owner. A decision is void if it is unsigned, and
// its policy had ended or its request has a later attempt. If the owner is void when
// another decision with the name is logged, that decision becomes the owner. DecidedFile
// returns false while the owner is void.
func (f *Follower) DecidedFile(suite, name string) (sha256 attest.Digest, ok bool) {
	x := &f.state
	owner, known := x.names[suite][name]
	if !known || !x.decisionCounts(&x.releases[owner.release]) {
		return sha256, false
	}
	return x.files[owner.file], true
}

// DecidedWith reports whether the SHA-512 of the decided file called name in suite equals
// sha512 in its first half, which is all that it compares. Unlike [Follower.DecidedFile],
// it does not ignore a void decision.
func (f *Follower) DecidedWith(suite, name string, sha512 attest.Digest512) bool {
	owner, known := f.state.names[suite][name]
	return known && f.state.sha512s[owner.file] == contentKeyOf(sha512)
}

// DecidedSource returns the name and version of the source whose release decided the file
// called name in suite. Both are empty if there is no decision.
func (f *Follower) DecidedSource(suite, name string) (source, version string) {
	x := &f.state
	owner, known := x.names[suite][name]
	if !known {
		return "", ""
	}
	return x.interned[owner.source], x.interned[x.releases[owner.release].sourceVersion]
}

// DecidedFromTag reports whether the decided file called name in suite was built from a Git
// tag.
func (f *Follower) DecidedFromTag(suite, name string) bool {
	x := &f.state
	owner, known := x.names[suite][name]
	return known && x.interned[x.releases[owner.release].tag] != ""
}

// DecidedAndSigned reports whether the log has signatures on the decision about the file
// called name in suite.
func (f *Follower) DecidedAndSigned(suite, name string) bool {
	owner, known := f.state.names[suite][name]
	return known && f.state.releases[owner.release].signed
}

// DecidedPolicy returns the policy under which the file called name in suite was decided,
// or nil if there is no decision.
func (f *Follower) DecidedPolicy(suite, name string) *policy.Version {
	x := &f.state
	owner, known := x.names[suite][name]
	if !known {
		return nil
	}
	return x.versions[x.releases[owner.release].version]
}

// Package is a file that the log has a decision to sign (a decided file), and that a
// repository index can list. The follower does not see the file's content, so it derives
// the name, version and architecture from the file's name and its release.
type Package struct {
	SHA256 attest.Digest
	Suite  string // in which it was decided
	Kind   string // [packaging.Deb], [packaging.Pacman] or [packaging.RPM]
	Name   string // ends with .src for a source rpm
	// Version is the version in the file name. If a package was built from a Git tag and
	// its file name has an unusual form, it is derived from the tag instead. The file names
	// of Debian packages omit the epoch, so they get the epoch of the release's version.
	// The version of an rpm has no epoch.
	Version string
	// Architecture is empty for a package built from a Git tag, because its file name may
	// spell the architecture differently than an index.
	Architecture string
}

// decidedPackages holds the decided packages, indexed by content and by name.
type decidedPackages struct {
	all    []packageState
	byFile map[attest.Key]uint32 // the position in all of the first package with this content
	byName map[uint32][]uint32   // the positions in all, by interned package name
}

// packageState is the compact form of a [Package]. file is a position in
// followerState.files, and the other fields are positions in followerState.interned.
type packageState struct{ file, suite, kind, name, version, architecture uint32 }

func newDecidedPackages() decidedPackages {
	return decidedPackages{byFile: map[attest.Key]uint32{}, byName: map[uint32][]uint32{}}
}

// DecidedPackage returns the package from the first decision that contains file as a
// package, or false if there is none.
func (f *Follower) DecidedPackage(file attest.Key) (Package, bool) {
	position, known := f.state.packages.byFile[file]
	if !known {
		return Package{}, false
	}
	return f.state.packageAt(position), true
}

// DecidedPackages returns the decided files of the packages called name, in all suites. A
// file appears once for each decision that contains it.
func (f *Follower) DecidedPackages(name string) []Package {
	nameIndex, known := f.state.internedIndex[name]
	if !known {
		return nil
	}
	var packages []Package
	for _, position := range f.state.packages.byName[nameIndex] {
		packages = append(packages, f.state.packageAt(position))
	}
	return packages
}

// DecidedVersion returns the version of [Follower.DecidedPackage], or "" if there is no such package.
func (f *Follower) DecidedVersion(file attest.Key) string {
	p, _ := f.DecidedPackage(file)
	return p.Version
}

func (x *followerState) packageAt(position uint32) Package {
	p := x.packages.all[position]
	return Package{
		SHA256: x.files[p.file], Suite: x.interned[p.suite], Kind: x.interned[p.kind],
		Name: x.interned[p.name], Version: x.interned[p.version], Architecture: x.interned[p.architecture],
	}
}

// learnPackage records a decided file if it is a package that a repository index can list.
// file is its position in x.files.
func (x *followerState) learnPackage(r *releaseState, fileName string, file uint32) {
	p, isPackage := x.describePackage(r, fileName)
	if !isPackage {
		return
	}
	position := uint32(len(x.packages.all))
	name := x.intern(p.Name)
	x.packages.all = append(x.packages.all, packageState{
		file: file, suite: r.suite, kind: x.intern(p.Kind),
		name: name, version: x.intern(p.Version), architecture: x.intern(p.Architecture),
	})
	x.packages.byName[name] = append(x.packages.byName[name], position)
	key := attest.KeyOf(x.files[file])
	if _, known := x.packages.byFile[key]; !known {
		x.packages.byFile[key] = position
	}
}

// conventionalVersion matches a conventional package version, which begins with a digit. It does
// not match the version fields of names such as hello_v1.2_amd64.deb and
// hello-1.2-linux-amd64.pkg.tar.zst.
var conventionalVersion = regexp.MustCompile(`\A[0-9]([^-]*|.*-[0-9][^-]*)\z`)

// describePackage derives a package's name, version and architecture from fileName, a file
// of release r. It returns false if the file is not a package that a repository index can
// list.
//
// Normally the file name must have the usual form of its kind, such as
// hello_2.10-3_amd64.deb. A release from a Git tag may name its packages freely. If such a
// name has no conventional version, the version comes from the tag, and the package name
// is guessed.
func (x *followerState) describePackage(r *releaseState, fileName string) (packaging.FileName, bool) {
	p, hasUsualForm := packaging.ParseFileName(fileName)
	if p.Kind != packaging.Deb && p.Kind != packaging.Pacman && p.Kind != packaging.RPM {
		return p, false
	}
	sourceVersion := x.interned[r.sourceVersion]
	fromTag := x.interned[r.tag] != ""
	if !fromTag && !hasUsualForm {
		return p, false
	}
	if p.Kind == packaging.RPM {
		p.Name = pkgname.ListedRPMName(p.Name, p.Architecture)
	}
	if fromTag {
		p.Architecture = ""
	}
	if fromTag && (!hasUsualForm || !conventionalVersion.MatchString(p.Version)) {
		p.Version = pkgname.VersionFromTag(p.Kind, sourceVersion)
		p.Name = nameOfTagPackage(fileName, p.Kind, x.interned[r.source], sourceVersion)
	}
	// The file name of a Debian package leaves out the epoch, so the package gets its release's epoch.
	epoch, _, _ := packaging.SplitVersion(sourceVersion)
	if epoch != "" && p.Kind == packaging.Deb {
		p.Version = epoch + ":" + p.Version
	}
	return p, true
}

// nameOfTagPackage returns the package name for a file that was built from a Git tag and
// whose name has an unusual form. tagged is the tag's version. It falls back to source.
func nameOfTagPackage(fileName, kind, source, tagged string) string {
	// An index can list a deb with _ in its name only under this name.
	if name := pkgname.NameBeforeVersion(fileName); kind == packaging.Deb && strings.Contains(name, "_") {
		return name
	}
	if guessed, ok := pkgname.Guess(fileName, kind, tagged); ok {
		return guessed.Name
	}
	return source
}
