package coverage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// Question holds the parameters of [Judge]: which index is evaluated, for whom and at what
// time.
type Question struct {
	Suite     string
	Index     *policy.Index // its rules, from the policy
	Publisher string        // who requested the signature
	At        attest.Time   // time of the decision
	Previous  attest.Digest // the decision about the previous index, zero if there is none
	// MayStay lists the packages of the last signed index, which differs from the previous
	// index if that was decided but never signed. Versions are compared with these
	// packages, and the rule "new" lets them stay without a decision. If MayStay is nil,
	// Judge uses the previous index.
	MayStay *Listing
	// Skipped is true if indexes with the same files were signed after MayStay, and the
	// caller has not read them. Those indexes may have changed relations (dependencies,
	// conflicts and similar fields), so relations are then compared only with the votes.
	Skipped bool
	// RefuseFallbacks also refuses a file that machines would install in place of a higher
	// version for another architecture, as an x86_64 machine installs an rpm for i686. It
	// does not change the result for an index that passes. Set it only before an index is
	// signed, not to check a logged index: an honest signer may have decided that index
	// without this check.
	RefuseFallbacks bool
}

// Problem is a package that has no decision in the log, or that may not be listed.
type Problem struct {
	File string // its path in the repository
	Why  string
}

// String returns the file's path and the reason.
func (p Problem) String() string { return p.File + ": " + p.Why }

// Result is the outcome of [Judge]. The index may be signed if Refused is 0. Counts,
// Removed and Barred are the values for the [attest.IndexDecision].
type Result struct {
	Counts   attest.Counts
	Removed  []attest.Removed
	Barred   []attest.Key
	Problems []Problem // the first [MaxProblems] packages that may not be listed
	// Uncovered holds the first [MaxProblems] packages that the rule allows although they
	// are neither covered nor exempt.
	Uncovered []Problem
	// Uncompared holds the paths of the first [MaxProblems] covered packages whose
	// relations have no vote.
	Uncompared []string
	Refused    int // number of packages that may not be listed
}

// MaxProblems is the maximum length of Problems, Uncovered and Uncompared in a [Result].
const MaxProblems = 100

// Judge checks the packages of the new index, now, against log and against the previous
// index, before. before is nil if there is no previous index.
//
// A package is covered if the log has a decision to sign its file, that decision is not
// stopped (see [Stops]), and the index describes the file as the decision does. A package
// that is not covered needs an exemption from the admins, unless the index's rule allows
// it.
func Judge(log History, q Question, now, before *Listing) Result {
	if before == nil {
		before = &Listing{}
	}
	q.MayStay = cmp.Or(q.MayStay, before)
	e := &evaluation{
		q:         q,
		suites:    append([]string{q.Suite}, q.Index.Also...),
		format:    now.format,
		withdrawn: log.WithdrawnFiles(q.Publisher),
	}
	e.useHistory(log)
	e.permissions = e.readPermissions()
	// Compare versions first, because the [rank] of a file, which tells whether it is a
	// downgrade, depends on the other files of its package. Then judge each file, and
	// finally record the files that have left.
	ranks := e.compareVersions(now)
	for p, earlier := range now.pairs(q.MayStay) {
		e.judge(p, earlier, ranks[p])
	}
	e.recordDepartures(before, now)
	return e.result
}

// evaluation is the state of one call of [Judge].
type evaluation struct {
	log       History
	stops     Stops
	q         Question
	suites    []string            // suites whose decisions count, beginning with the index's own
	format    *indexformat.Format // nil only if the index lists nothing
	withdrawn map[attest.Digest]translog.Withdrawal
	result    Result

	permissions map[string][]permission // rollback entries, by package name
}

// orExempt is appended to a refusal that an exemption would prevent.
const orExempt = ", or ask the admins to exempt this file"

// coverStatus collects the facts that decide whether the index's rule accepts a file.
type coverStatus struct {
	why               string // why no decision covers the file; "" if it is covered
	advice            string // how to get the file covered
	kept              bool   // the last signed index has the same entry, and it may stay
	uncompared        bool   // the file is covered, but nobody voted on its relations
	outlastsExemption bool   // the file was listed under an exemption that has run out
	hint              string // text to append to a refusal
}

func (s coverStatus) isCovered() bool { return s.why == "" }

// judge counts p in the result, or refuses it. earlier is the same file in the last signed
// index, or nil. r is p's rank from [evaluation.compareVersions].
func (e *evaluation) judge(p, earlier *listedFile, r rank) {
	e.result.Counts.Packages++
	// First come the refusals that apply under every rule: a withdrawal, conflicting
	// entries, a downgrade, a fallback to another architecture, and a SHA-512 that
	// differs from the decision.
	if w, withdrawn := e.findWithdrawal(p); withdrawn {
		e.refuse(p, fmt.Sprintf("it was withdrawn by %s (log entry %d); remove it from the repository", w.By, w.Index))
		return
	}
	// The file is listed as two different packages. The other checks see only its first
	// entry, but a client may use any of its entries.
	if p.hasAliases {
		e.refuse(p, reasonOtherEntry+"; list each file as one package")
		return
	}
	ofFile := e.exemptionOfFile(p)
	if why := e.refusalOfVersion(p, earlier, r, ofFile); why != "" {
		e.refuse(p, why)
		return
	}
	if r.fallback != "" && !ofFile.active {
		e.refuse(p, r.fallback)
		return
	}
	why, hasOtherSHA512 := e.findDecision(p)
	if hasOtherSHA512 {
		e.refuse(p, why)
		return
	}

	// The file is now accepted if it is covered, or else if it is exempt, or else if the
	// rule allows it.
	s := coverStatus{why: why, advice: e.coverAdvice(p, why), kept: e.mayStay(p, earlier, ofFile)}
	if e.q.Index.Relations {
		s = e.compareRelations(p, earlier, r, s)
	}
	if s.isCovered() {
		e.countCovered(p, s)
		return
	}
	ofName, s := e.exemptionOfName(p, earlier, r, ofFile, s)
	if ofFile.active || ofName.active {
		e.result.Counts.Exempt++
		return
	}
	s = e.applyExemptionEnd(ofName, "the exemption of its name", p, earlier, s)
	s = e.applyExemptionEnd(ofFile, "its exemption", p, earlier, s)
	e.applyRule(p, s)
}

func (e *evaluation) countCovered(p *listedFile, s coverStatus) {
	r := &e.result
	r.Counts.Covered++
	if !s.uncompared {
		return
	}
	r.Counts.Uncompared++
	if len(r.Uncompared) < MaxProblems {
		r.Uncompared = append(r.Uncompared, p.path)
	}
}

// applyRule counts or refuses a package that is neither covered nor exempt.
func (e *evaluation) applyRule(p *listedFile, s coverStatus) {
	r := &e.result
	if s.kept {
		r.Counts.Kept++
	}
	if isAllowedBy(e.q.Index.Rule, s) {
		if len(r.Uncovered) < MaxProblems {
			r.Uncovered = append(r.Uncovered, Problem{p.path, s.why})
		}
		return
	}
	why := s.why
	if e.q.Index.Rule == attest.IndexNew && e.wasRemoved(p) {
		why += ", and it counts as new because it left the index"
	}
	e.refuse(p, why+"; "+s.advice+orExempt+s.hint)
}

// isAllowedBy reports whether rule allows a package with status s that is neither covered
// nor exempt:
//
//   - "report" allows every such package.
//   - "new" allows it if it may stay from the last signed index.
//   - "all" allows it if it may stay, and was listed under an exemption that has run out.
func isAllowedBy(rule attest.IndexRule, s coverStatus) bool {
	switch rule {
	case attest.IndexReport:
		return true
	case attest.IndexNew:
		return s.kept
	case attest.IndexAll:
		return s.kept && s.outlastsExemption
	default:
		return false
	}
}

func (e *evaluation) refuse(p *listedFile, why string) {
	r := &e.result
	r.Refused++
	if len(r.Problems) < MaxProblems {
		r.Problems = append(r.Problems, Problem{p.path, why})
	}
}

// servedFile describes a signed rpm package as clients download it. An rpm signature is
// embedded in the file and changes its digest. The rest of this package identifies the file
// by its digest before signing, so that a new signature does not make it a different file.
type servedFile struct {
	sha256 attest.Digest
	size   int64
	// header is the digest of the rpm header, which signing does not change.
	header attest.Digest
}

func servedFileOf(e repoindex.Entry) *servedFile {
	at, _ := pkgname.ParseRPMPath(e.File) // The reader has refused other paths.
	return &servedFile{sha256: e.Served, size: e.Size, header: at.Header}
}

// Unconfirmed returns the entries of an rpm index that are not byte for byte in confirmed,
// an index whose entries were already compared with their files. [Judge] assumes that rpm
// entries describe their files correctly, so the caller must compare each returned entry
// with its file (docs/spec/rpm-index.md). Only File, Size, SHA256, Served and Text are set.
// confirmed may be nil.
//
// For other formats it returns nil, because they list the digests on which the rebuilders
// voted.
func (l *Listing) Unconfirmed(confirmed *Listing) []repoindex.Entry {
	if confirmed == nil {
		confirmed = &Listing{}
	}
	var entries []repoindex.Entry
	for p, earlier := range l.pairs(confirmed) {
		if p.served == nil {
			continue
		}
		// If a file has two different entries, its text is zero, and it can never be
		// confirmed.
		isConfirmed := earlier != nil && earlier.text == p.text && p.text != (repoindex.TextID{})
		if !isConfirmed {
			entries = append(entries, repoindex.Entry{File: p.path, Size: p.served.size, SHA256: p.sha256, Served: p.served.sha256, Text: p.text})
		}
	}
	return entries
}

// findWithdrawal returns the withdrawal that covers p, if there is one. An rpm package is
// also matched by the digest of its header, so that it is found even if somebody has
// changed the rest, for example by signing it with another program.
func (e *evaluation) findWithdrawal(p *listedFile) (translog.Withdrawal, bool) {
	w, isWithdrawn := e.withdrawn[p.sha256]
	if isWithdrawn || p.served == nil {
		return w, isWithdrawn
	}
	w, isWithdrawn = e.withdrawn[p.served.header]
	return w, isWithdrawn
}

// findDecision looks for a decision that covers p: the decision names p's file name and
// SHA-256, agrees with p's entry in the index, and is not stopped (invalidated later, as
// after a key theft). It returns "" if there is one, and otherwise the reason why p is not
// covered.
//
// hasOtherSHA512 is true if a decision has p's name and SHA-256, but not the SHA-512 in
// p's entry. A client that checks only the SHA-512 would then install a file that was not
// decided.
func (e *evaluation) findDecision(p *listedFile) (why string, hasOtherSHA512 bool) {
	why = "no decision in the log names it"
	if p.hasUnusualName {
		why = reasonOtherName
	}
	// The first suite that covers p, or that has another SHA-512, ends the search.
	// Otherwise the reason comes from the last suite with a decision about the file name.
	file := p.file()
	for _, suite := range e.suites {
		sha256, decided := e.log.DecidedFile(suite, file)
		if !decided {
			continue
		}
		if sha256 != p.sha256 {
			why = "its content differs from what was decided in suite " + suite
			continue
		}
		if p.sha512 != nil && !e.log.DecidedWith(suite, file, *p.sha512) {
			return "its SHA512 in the index differs from the one in the decision", true
		}
		if p.irregular != "" {
			continue // no decision can vouch for p as it is listed
		}
		why = e.findContradiction(p, suite)
		if why != "" {
			continue
		}
		err := e.stops.Stopped(suite, file)
		if err == nil {
			return "", false
		}
		why = err.Error()
	}
	return cmp.Or(p.irregular, why), false
}

const underscoreWithoutTag = "name or source has the character '_', which only the packages of a Git tag may have"

// coverAdvice returns advice on how to get p covered, for use in a refusal. why is the
// result of [evaluation.findDecision].
func (e *evaluation) coverAdvice(p *listedFile, why string) string {
	if p.irregular != "" || why == underscoreWithoutTag {
		return "correct that in the package or in its entry"
	}
	// Advise another file name only if the present name would not confirm the entry even
	// for a file that is built from a Git tag.
	if why == reasonOtherName && !fitsNameFromTag(p.file(), e.entryOf(p), false) {
		return "release and list it under a file name with its name, version and architecture"
	}
	return "have its release signed first"
}

// isDecidedAsListed reports whether a decision confirms the name, version and architecture
// in p's entry. A stopped decision counts too.
func (e *evaluation) isDecidedAsListed(p *listedFile) bool {
	if p.irregular != "" {
		return false
	}
	for _, suite := range e.suites {
		if e.isDecidedIn(suite, p) && e.findContradiction(p, suite) == "" {
			return true
		}
	}
	return false
}

// isDecidedIn reports whether suite has a decision about p's bytes under p's file name.
func (e *evaluation) isDecidedIn(suite string, p *listedFile) bool {
	sha256, decided := e.log.DecidedFile(suite, p.file())
	return decided && sha256 == p.sha256
}

// hasStoppedDecision reports whether one of e.suites has decided p's file, and its
// decisions about that file are stopped.
func (e *evaluation) hasStoppedDecision(p *listedFile) bool {
	for _, suite := range e.suites {
		if e.isDecidedIn(suite, p) && e.stops.Stopped(suite, p.file()) != nil {
			return true
		}
	}
	return false
}

// entryOf returns the name, version, architecture and source that the index gives p, with
// the package kind of the index's format.
func (e *evaluation) entryOf(p *listedFile) pkgname.Package {
	entry := p.identity.split()
	entry.Kind = e.format.PackageKind
	return entry
}

// findContradiction describes how p's entry contradicts the decision about its file in
// suite. It returns "" if they agree.
func (e *evaluation) findContradiction(p *listedFile, suite string) string {
	if p.served != nil {
		// The signer compares the entry of an rpm package with the package itself, which
		// proves more than the file name.
		return ""
	}
	file := p.file()
	source, version := e.log.DecidedSource(suite, file)
	entry := e.entryOf(p)
	isFromTag := e.log.DecidedFromTag(suite, file)
	// The log parses a file name with an extra underscore only if the file was built from a
	// Git tag. It would not know the version of any other such file, and so could not
	// detect a later downgrade.
	if entry.HasUnderscore() && !isFromTag {
		return underscoreWithoutTag
	}
	// The entry must agree with the file name, and with the source that the file was
	// built from. A file from a Git tag may spell both in further ways.
	fitsName := !p.hasUnusualName
	// An empty version means that the history does not know the source; see [Evaluate].
	fitsSource := version == "" || source == entry.Source && version == entry.SourceVersion
	if isFromTag {
		fitsName = fitsNameFromTag(file, entry, fitsName)
		fitsVersion := version == entry.SourceVersion || entry.IsOfVersion(version)
		fitsSource = entry.IsOfSource(source) && fitsVersion
	}
	if !fitsName {
		return reasonOtherName
	}
	if !fitsSource {
		return fmt.Sprintf("the index gives it the source %s %s, but it was built from %s %s", entry.Source, entry.SourceVersion, source, version)
	}
	return ""
}

// fitsNameFromTag reports whether file, the name of a file built from a Git tag, confirms
// the name, version and architecture in entry. fitsUsualName tells whether file matches
// entry in the form that distributions use, such as hello_1.2_amd64.deb.
func fitsNameFromTag(file string, entry pkgname.Package, fitsUsualName bool) bool {
	// A package with the same version as its source may also have one of the file names
	// that [pkgname.Package.FitsName] accepts, if that name includes the version.
	if entry.Version == entry.SourceVersion {
		_, hasVersion := entry.FitsName(file)
		return fitsUsualName || hasVersion
	}
	// Any other package needs the usual file name, and its version must begin with a
	// digit. Otherwise hello_v1.2_amd64.deb could be listed as version v1.2, which sorts
	// higher than any number.
	afterEpoch := entry.Version[strings.Index(entry.Version, ":")+1:]
	beginsWithDigit := strings.IndexAny(afterEpoch, "0123456789") == 0
	return fitsUsualName && beginsWithDigit
}

// OtherRelations is the beginning of [Problem].Why for an entry whose relations contradict
// the votes on its package. Relations are the fields by which a package manager decides
// what to install, such as dependencies and conflicts. Clients read them from the index, so
// rebuilders vote on the relations in the package, and the index must match.
const OtherRelations = "its relations in the index differ from those in the package"

// compareRelations compares p's relations with the votes and with earlier, and returns the
// updated status s. earlier is the same file in the last signed index, or nil. r tells
// whether a rollback permits p. A file that a decision covers loses that coverage if its
// relations fail the comparison. Call it only for an index whose policy compares relations.
func (e *evaluation) compareRelations(p, earlier *listedFile, r rank, s coverStatus) coverStatus {
	relationsChanged := earlier != nil && earlier.relations != p.relations && !e.q.Skipped
	// An uncovered file is not compared with votes, but may stay only with the same
	// relations.
	if !s.isCovered() {
		if s.kept && relationsChanged {
			s.kept = false
			s.why += ", and its relations differ from those in the last signed index"
		}
		return s
	}
	// A covered file must match the vote on its relations. A file without such a vote
	// stays covered only if it is excused, its relations have not changed, and it is not
	// returning without a rollback. A new coverStatus with a reason in "why" takes the
	// coverage away.
	voted, excused := e.findVotedRelations(p)
	switch {
	case voted == p.relations:
		return s
	case !voted.IsZero():
		return coverStatus{why: OtherRelations, advice: "write its entry from the package, without overrides"}
	case !excused:
		return coverStatus{why: "its release has no vote on its relations, which the policy required", advice: howToVote(p), kept: s.kept && !relationsChanged}
	case relationsChanged:
		return coverStatus{why: "its relations were not voted on, and differ from those in the last signed index", advice: "restore its entry, or " + howToVote(p)}
	case earlier == nil && !r.isPermitted && (e.wasRemoved(p) || e.wasReplaced(p)):
		// The file returns without a rollback. Accepting it would let a publisher change
		// the relations in two steps: remove the file, and list it again.
		return coverStatus{why: "its relations were not voted on, and the last signed index no longer has them", advice: howToVote(p)}
	}
	s.uncompared = true
	return s
}

// findVotedRelations returns the digest of p's relations as the rebuilders voted on them,
// from the first of e.suites that has such a vote for p's bytes. If there is no vote, voted
// is zero, and excused reports whether p was decided under a policy that did not yet
// require one.
func (e *evaluation) findVotedRelations(p *listedFile) (voted attest.Digest, excused bool) {
	file := p.file()
	for _, suite := range e.suites {
		decidedRelations, hasVote := e.log.DecidedFile(suite, attest.DeriveRelations.NameFor(file))
		// The text of the relations contains the file's digest, so equal texts are about the same file.
		if decidedRelations == p.relations {
			return decidedRelations, false
		}
		if !e.isDecidedIn(suite, p) {
			continue
		}
		if hasVote {
			return decidedRelations, false
		}
		decidedUnder := e.log.DecidedPolicy(suite, file)
		if decidedUnder != nil && !decidedUnder.ComparesRelations(suite) {
			excused = true
		}
	}
	return attest.Digest{}, excused
}

// howToVote returns advice on how to get a vote on the relations of the decided file p.
func howToVote(p *listedFile) string {
	_, compression, isPacman := strings.Cut(p.file(), ".pkg.tar")
	if isPacman && compression != ".zst" {
		return "build it as .pkg.tar.zst, the only form from which rebuilders read them"
	}
	return "submit or import its source again, so that rebuilders vote on them"
}

// SameRelations reports whether other lists each file of l with the same relations.
func (l *Listing) SameRelations(other *Listing) bool {
	for p, q := range l.pairs(other) {
		if q == nil || q.relations != p.relations {
			return false
		}
	}
	return true
}

// Overstated reports whether decided, the counts in a decision, claims more packages with
// compared relations than r, the result for the same index. A lower claim is legitimate,
// because the log may have grown since.
func (r Result) Overstated(decided attest.Counts) bool {
	return decided.Covered-decided.Uncompared > r.Counts.Covered-r.Counts.Uncompared
}

// recordDepartures records in the result which files of the previous index, before, are no
// longer in the new index, after. The decision about the index carries these records into
// the log, where later evaluations find them and prevent downgrades.
//
// A file is recorded as barred if the new index lists another file of its package for the
// same machines, in any version. Otherwise it is recorded as removed. A record that the
// log already has is not repeated. A removed file may return, but a barred file may do so
// only in special cases.
func (e *evaluation) recordDepartures(before, after *Listing) {
	// Find the files that are gone, and then which of their packages the new index still
	// lists.
	var gone []*listedFile
	isListed := map[attest.Key]bool{} // whether after lists the package; has only the keys of the files in gone
	for p, stays := range before.pairs(after) {
		// A file that is now listed as another package has left its former package.
		if stays == nil || stays.id != p.id {
			gone = append(gone, p)
			isListed[p.id] = false
			isListed[p.otherClassKey] = false
		}
	}
	for pkg := range after.keys {
		if _, wanted := isListed[pkg]; wanted {
			isListed[pkg] = true
		}
	}

	r := &e.result
	// The log keeps the records of earlier decisions, so a file is not barred twice, and
	// not recorded as removed if it still has that record.
	for _, p := range gone {
		// The name of an rpm file lacks the version's epoch, so extra records preserve it.
		r.Removed = append(r.Removed, p.epochRecords()...)
		// otherClassKey finds a successor for all architectures if p is for a specific one,
		// and vice versa.
		hasSuccessor := isListed[p.id] || isListed[p.otherClassKey]
		if hasSuccessor && !e.wasReplaced(p) {
			r.Barred = append(r.Barred, p.key())
		}
		if !hasSuccessor && !e.wasRemoved(p) {
			r.Removed = append(r.Removed, p.asRemoved()...)
		}
	}
	r.Barred = append(r.Barred, e.findReplacedLater(after)...)

	attest.SortRemoved(r.Removed)
	attest.SortKeys(r.Barred)
	r.Removed = slices.Compact(r.Removed)
	r.Barred = slices.Compact(r.Barred)
}

// keys yields the package keys under which the files of l replace other files: the key for
// the file's own architecture, and the key that matches across specific architectures and
// "all". A key may occur more than once.
func (l *Listing) keys(yield func(attest.Key) bool) {
	for _, p := range l.packages {
		if !yield(p.id) || !yield(p.classKey) {
			return
		}
	}
}

// findReplacedLater returns the files that an earlier decision recorded as removed, and
// that another version now replaces: the new index, after, lists their package again, but
// not these files.
func (e *evaluation) findReplacedLater(after *Listing) []attest.Key {
	// Collect the log's records of removed files for every package in the new index.
	removed := map[attest.Removed]struct{}{}
	done := map[attest.Key]bool{} // keys whose records were copied, since many entries can have one key
	for pkg := range after.keys {
		if done[pkg] {
			continue
		}
		for _, file := range e.log.Removed(e.q.Previous, pkg) {
			done[pkg] = true
			removed[attest.Removed{Package: pkg, File: file}] = struct{}{}
		}
	}
	if len(removed) == 0 {
		return nil
	}
	// A file that is listed again has returned. All other files are replaced.
	for _, p := range after.packages {
		for _, r := range p.asRemoved() {
			delete(removed, r)
		}
	}
	var files []attest.Key
	for r := range removed {
		files = append(files, r.File)
	}
	return files
}

// wasRemoved reports whether the log records p as removed from the index, with no other
// version in its place.
func (e *evaluation) wasRemoved(p *listedFile) bool {
	return slices.Contains(e.log.Removed(e.q.Previous, p.id), p.key())
}

// wasReplaced reports whether the log records that another version has ever replaced p in
// the index.
func (e *evaluation) wasReplaced(p *listedFile) bool { return e.log.Barred(e.q.Previous, p.key()) }

// Omitted reports whether r has a barred or removed file that the log, as of decision, does
// not record. A removed file also counts as recorded if the log has it as barred. r must be
// the result of [Judge] for the index of that decision.
func (r Result) Omitted(log History, decision attest.Digest) bool {
	for _, file := range r.Barred {
		if !log.Barred(decision, file) {
			return true
		}
	}
	for _, left := range r.Removed {
		isRemoved := slices.Contains(log.Removed(decision, left.Package), left.File)
		if !isRemoved && !log.Barred(decision, left.File) {
			return true
		}
	}
	return false
}
