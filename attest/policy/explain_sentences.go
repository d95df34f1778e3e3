package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// Sentences describes the main rules of the policy in plain English, one topic per line. An
// indented line belongs to the suite or archive that the last unindented line introduced.
func (p *Policy) Sentences() []string {
	var all []string
	addLine := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	addLine("Policy %d is in force from %v until %v.", p.Serial, p.Issued, p.Expires)
	addLine("Programs must support policy format %d to use it.", p.Format())
	addLine("A change takes %d of %s: %s.", p.Admins.Threshold, plural(len(p.Admins.Keys), "admin", "admins"), keyNames(p.Admins.Keys))
	if p.Approvers != nil {
		addLine("These approvers are not admins: %s.", keyNames(p.Approvers))
	}
	addLine("Decisions are logged at %s%s.", p.Log.Origin, p.witnessClause())
	for _, w := range p.Witnesses.Keys {
		if w.URL != "" {
			addLine("Witness %s is reached at %s.", w.Key.Name(), w.URL)
		}
	}
	addLine("Releases are opened by %s and decided by %s.", partyNames(p.Coordinators), cmp.Or(partyNames(p.Signers), "nobody, until a signer has joined"))
	if !p.LinkKey.IsZero() {
		addLine("Signed files get attestations for repro-threshold, by key %v.", p.LinkKey)
	}
	if p.SLSAProperties {
		addLine("If two or more operators built a release, its decision says SLSA_BUILD_REPRODUCED.")
	}
	for _, archive := range p.Archives {
		addLine("Archive %s is %s at %s, signed by %s.", archive.Name, archive.Release, strings.Join(archive.URLs, ", "), strings.Join(archive.Keys, ", "))
		if archive.Buildinfo != "" {
			addLine("  Its .buildinfo files are at %s.", archive.Buildinfo)
		}
		if archive.BuiltIn != nil || archive.SnapshotKeys != nil {
			// With true, Vouching returns the keys and releases that apply to snapshots.
			keys, releases := archive.Vouching(true)
			addLine("  Its snapshots at %s are of %s, signed by %s.", archive.Snapshots, strings.Join(releases, ", "), strings.Join(keys, ", "))
		}
	}
	for i := range p.Publishers {
		publisher := &p.Publishers[i]
		addLine("Publisher %s may request releases of %s in %s, at most %d at a time.", publisher.Key.Name(), sourceNames(publisher.Sources), strings.Join(publisher.Suites, ", "), publisher.Quota)
	}
	for i := range p.Rebuilders {
		r := &p.Rebuilders[i]
		addLine("Rebuilder %s of operator %s builds %s; its key is valid from %v until %v.",
			r.Key.Name(), r.Operator, strings.Join(r.Architectures, ", "), r.ValidFrom, r.ValidUntil)
	}
	for _, m := range p.Monitors {
		addLine("Monitor %s reports its alarms to the coordinators.", m.Name)
	}
	for _, s := range p.Stolen {
		addLine("Key %v is stolen: it does not count in decisions from log entry %d on.", s.Key, s.Since)
	}
	for i := range p.Suites {
		all = append(all, p.SuiteSentences(&p.Suites[i])...)
	}
	return all
}

// SuiteSentences returns the lines of [Policy.Sentences] that are about one suite.
func (p *Policy) SuiteSentences(s *Suite) []string {
	var all []string
	addLine := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	addLine("Suite %s signs %s when %d of %s agree.", s.Name, strings.Join(s.Kinds, ", "), s.Threshold, plural(p.Operators(s), "operator", "operators"))
	if s.ConfirmedBuilds {
		addLine("  It signs only confirmed builds: the publisher must have built the same files.")
	}
	addLine("  %s %s", dissentSentence(s), settleSentence(s))
	addLine("  A release expires if it is not decided within %v. It is %s.", s.Deadline, retriesPhrase(s.Retries))
	addLine("  Allowed build methods (back-ends): %s. %s", strings.Join(s.Backends, ", "), recipesSentence(s))
	addLine("  %s (isolation level %s).", isolationRules[s.MinIsolation], s.MinIsolation)
	if s.Archives != nil {
		addLine("  Build environments are made from the archives %s.", strings.Join(s.Archives, ", "))
	}
	for _, image := range s.Images {
		addLine("  Builds from Git may run in the image %s.", image)
	}
	for j := range s.Tags {
		addLine("  %s", s.Tags[j].sentence())
	}
	if s.SignedTagsOnly {
		addLine("  A source without tag keys is not released.")
	}
	if slices.Contains(s.Backends, attest.GitBackend) && !s.RequiresSignedTags() {
		addLine("  For a source without tag keys, the publisher chooses the commit.")
	}
	for j := range s.Indexes {
		addLine("  %s", s.Indexes[j].sentence())
	}
	for j := range s.Approvals {
		addLine("  %s", p.approvalSentence(&s.Approvals[j]))
	}
	for _, c := range s.Certificates {
		addLine("  %s", c.sentence())
	}
	if s.RPMHeaders {
		addLine("  Its rpm packages also get the signature that rpm and dnf read.")
	}
	for _, fingerprint := range s.SecureBoot {
		addLine("  Its EFI programs are signed for Secure Boot with X.509 certificate %s.", fingerprint)
	}
	return all
}

// sentence returns the line of [Policy.SuiteSentences] that describes the index.
func (x *Index) sentence() string {
	needs := map[attest.IndexRule]string{attest.IndexReport: "no package", attest.IndexNew: "each new package", attest.IndexAll: "each package"}
	text := fmt.Sprintf("Index %s for %s has rule %s: %s needs a decision. It is requested by %s.",
		x.Name, x.Format, x.Rule, needs[x.Rule], strings.Join(x.Publishers, ", "))
	if x.Relations {
		text += " The relations of its entries are compared with those in the packages."
	}
	if x.KeepExempted {
		text += " Listed files may stay when their exemptions end, and an admin's withdrawal allows lower versions."
	}
	if x.PublishedAs != "" {
		text += fmt.Sprintf(" Clients know it as %s.", x.PublishedAs)
	}
	if x.ExemptNames {
		text += " The admins may exempt its packages by name."
	}
	if x.Architecture != "" {
		text += fmt.Sprintf(" Its architecture is %s.", x.Architecture)
	}
	if x.Also != nil {
		text += fmt.Sprintf(" Decisions of %s count too.", strings.Join(x.Also, ", "))
	}
	if x.Validity != 0 {
		text += fmt.Sprintf(" It is valid for at most %v.", x.Validity)
	}
	if x.Unchecked != nil {
		text += fmt.Sprintf(" These files may stay unchecked: %s.", strings.Join(x.Unchecked, ", "))
	}
	return text
}

// sentence returns the line of [Policy.SuiteSentences] that states what the certificate
// signs.
func (c Certificate) sentence() string {
	what := "Its artifacts are"
	switch c.Use {
	case UseIndex:
		what = "Index " + c.Index + " is"
	case UseApproved:
		what = "What is approved is"
	case UseArtifacts:
	}
	if c.Shared {
		return fmt.Sprintf("%s signed with OpenPGP key %s. The key is shared: clients cannot tell its uses apart.", what, c.Fingerprint)
	}
	return fmt.Sprintf("%s signed with OpenPGP key %s.", what, c.Fingerprint)
}

// witnessClause returns the end of the sentence about the log, which names the witnesses
// and their quorum.
func (p *Policy) witnessClause() string {
	if p.Witnesses.IsZero() {
		return ", without witnesses"
	}
	return fmt.Sprintf(" by %s, cosigned by %d of %s: %s", p.Log.Operator, p.Witnesses.Quorum, plural(len(p.Witnesses.Keys), "witness", "witnesses"), strings.Join(p.Witnesses.Names(), ", "))
}

// Operators returns how many operators have rebuilders in a suite, whatever the architecture.
func (p *Policy) Operators(s *Suite) int {
	operators := map[string]bool{}
	for i := range p.Rebuilders {
		if r := &p.Rebuilders[i]; slices.Contains(s.Rebuilders, r.Key.Name()) {
			operators[r.Operator] = true
		}
	}
	return len(operators)
}

// Names returns a label of the form "NAME (OPERATOR)" for each witness.
func (w Witnesses) Names() []string {
	names := make([]string, len(w.Keys))
	for i, k := range w.Keys {
		names[i] = fmt.Sprintf("%s (%s)", k.Key.Name(), k.Operator)
	}
	return names
}

func keyNames(keys []attest.VerifierKey) string {
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = k.Name()
	}
	return strings.Join(names, ", ")
}

func partyNames(parties []Party) string {
	keys := make([]attest.VerifierKey, len(parties))
	for i, p := range parties {
		keys[i] = p.Key
	}
	return keyNames(keys)
}

func sourceNames(patterns []string) string {
	if slices.Contains(patterns, "*") {
		return "any source"
	}
	return strings.Join(patterns, ", ")
}

// isolationRules describes what each minimum isolation level requires.
var isolationRules = map[attest.Isolation]string{
	attest.IsolationNone:   "Builds need not be separated from the rebuilder and its keys",
	attest.IsolationUID:    "Each build must run as a separate user, or be isolated more strictly",
	attest.IsolationUserns: "Each build must run in its own namespaces, or be isolated more strictly",
	attest.IsolationBwrap:  "Each build must run in a bubblewrap sandbox",
}

func dissentSentence(s *Suite) string {
	if s.MaxDissent == 0 {
		return "No operator may disagree."
	}
	return fmt.Sprintf("At most %s may disagree.", plural(s.MaxDissent, "operator", "operators"))
}

func settleSentence(s *Suite) string {
	switch {
	case s.Settle == 0:
		return "Once enough agree, a release does not wait for the other operators."
	case s.SettleFromQuorum:
		return fmt.Sprintf("Once enough agree, a release waits up to %v for the other operators.", s.Settle)
	}
	return fmt.Sprintf("Even if enough agree, a release waits for the other operators during its first %v.", s.Settle)
}

func recipesSentence(s *Suite) string {
	if s.Recipes == nil {
		return "Any recipe may be used."
	}
	return fmt.Sprintf("The policy lists %s by digest, and allows no others.", plural(len(s.Recipes), "recipe", "recipes"))
}

func retriesPhrase(retries int) string {
	switch retries {
	case 0:
		return "not tried again"
	case 1:
		return "then tried once more"
	}
	return fmt.Sprintf("then tried up to %d more times", retries)
}
