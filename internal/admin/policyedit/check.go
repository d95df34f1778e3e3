package policyedit

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// renewalNotice is how long before a policy expires its admins are reminded to renew it.
const renewalNotice = 30 * 24 * time.Hour

// Checked is the result of [Check].
type Checked struct {
	Draft

	Before   *Draft    // the previous policy, if one was named and the draft can follow it
	Tally    Tally     // the signatures of the draft's own admins
	Warnings []string  // settings that are valid but may be unintended
	Keys     KeyReview // retired keys that the draft brings back; zero without Before

	Unusable    error // values that no release can match, in a policy that is already signed
	BadPrevious error // why the previous policy cannot be used
	Unverified  error // why the signatures are not enough; nil for YAML
}

// Err returns the errors BadPrevious and Unverified, joined.
func (c Checked) Err() error { return errors.Join(c.BadPrevious, c.Unverified) }

// Check checks the policy in file and, unless previous is empty, that it follows the policy
// in the file previous. backends lists the names of all known back-ends.
//
// It returns an error if the policy cannot be read, or if it is YAML and contains values
// that no release can match, such as an unknown back-end. A signed policy is not rejected
// for such values, so that it stays readable. Other problems are reported in the result.
func Check(file, previous string, backends []string, now attest.Time) (Checked, error) {
	d, err := Read(file)
	if err != nil {
		return Checked{}, err
	}
	c := Checked{Draft: d, Tally: Count(d.Admins, d.Envelope), Warnings: warnings(d.Policy, now), Unusable: checkUnmatchable(d.Policy, backends)}
	if c.Unusable != nil && d.Envelope == nil {
		return c, failure.Advise(fmt.Errorf("%s: %w", file, c.Unusable), "no release could ever match this; fix it before the admins sign")
	}
	c.Before, c.BadPrevious = d.readPrevious(previous)
	if c.Before != nil {
		c.Keys = ReviewKeys(c.Before.known(), &d.Policy)
		c.Warnings = append(c.Warnings, c.Keys.Warnings...)
	}
	if d.Envelope != nil {
		c.Unverified = d.verify(c.Before)
	}
	// Advise returns nil for a nil error, so an unsigned draft stays without one.
	if c.Tally.Missing > 0 {
		c.Unverified = failure.Advise(c.Unverified, "it needs %s", c.Tally)
	}
	return c, nil
}

// kinds lists the values that [packaging.KindOf] can return.
var kinds = []string{
	packaging.Deb, packaging.Executable, packaging.File, packaging.Pacman, packaging.RPM, packaging.Sdist, packaging.SourceRPM, packaging.Wheel,
}

// checkUnmatchable returns an error for the values in p that no release can match: unknown
// back-ends and kinds, and several architectures written as one string.
func checkUnmatchable(p policy.Policy, backends []string) error {
	var all []error
	for i := range p.Rebuilders {
		r := &p.Rebuilders[i]
		for _, a := range r.Architectures {
			if strings.ContainsFunc(a, isSeparator) {
				all = append(all, fmt.Errorf("rebuilder %s: architecture %q is not a single word; quote each one separately: [%s]", r.Key.Name(), a, quotedWords(a)))
			}
		}
	}
	for i := range p.Suites {
		s := &p.Suites[i]
		all = append(all, unknownWords(s.Name, "back-end", s.Backends, backends)...)
		all = append(all, unknownWords(s.Name, "kind", s.Kinds, kinds)...)
	}
	return errors.Join(all...)
}

func unknownWords(suite, what string, given, known []string) []error {
	var all []error
	for _, word := range given {
		if !slices.Contains(known, word) {
			all = append(all, fmt.Errorf("suite %s: unknown %s %q, expected one of %s", suite, what, word, strings.Join(known, ", ")))
		}
	}
	return all
}

func isSeparator(r rune) bool { return strings.ContainsRune(",; |/", r) }

func quotedWords(s string) string {
	words := strings.FieldsFunc(s, isSeparator)
	for i, w := range words {
		words[i] = fmt.Sprintf("%q", w)
	}
	return strings.Join(words, ", ")
}

// warnings returns warnings about the settings in p that are valid but may be unintended.
func warnings(p policy.Policy, now attest.Time) []string {
	var w []string
	add := func(format string, args ...any) { w = append(w, fmt.Sprintf(format, args...)) }
	if p.Insecure {
		add("%s%v", policy.LevelMark, policy.LevelOf(&p))
	}
	switch {
	case now >= p.Expires:
		add("the policy has expired; nothing is signed under it until reprosign policy edit --renew creates the next one")
	case now.Add(renewalNotice) >= p.Expires:
		add("the policy expires in %d days; sign the next one before then, with reprosign policy edit --renew", (p.Expires-now)/(24*60*60))
	case now < p.Issued:
		add("the policy is not in force before %v", p.Issued)
	}
	w = append(w, witnessWarnings(p)...)
	if len(p.Admins.Keys) == p.Admins.Threshold {
		add("all admins must sign: if one key is lost, the policy cannot be renewed")
	}
	w = append(w, expiringKeyWarnings(p)...)
	w = append(w, duplicateRebuilderWarnings(&p)...)
	w = append(w, tagWarnings(&p, now)...)
	w = append(w, approvalWarnings(&p)...)
	w = append(w, secureBootWarnings(&p)...)
	return append(w, absenceWarnings(&p)...)
}

// ChangeWarnings returns the warnings for the admins who are about to sign a change of the
// policy from before to after.
func ChangeWarnings(before, after policy.Policy) []string {
	all := slices.Concat(expiringKeyWarnings(after), tagWarnings(&after, after.Issued), approvalWarnings(&after), changedUses(&before, &after))
	all = slices.Concat(all, secureBootWarnings(&after), secureBootChanges(&before, &after), raisedThresholds(&before, &after), duplicateRebuilderWarnings(&after))
	all = slices.Concat(all, understaffedArchitectureWarnings(&before, &after), exemptNamesWarnings(&before, &after))
	all = append(all, newAbsenceWarnings(&before, &after)...)
	if reflect.DeepEqual(before.Witnesses, after.Witnesses) {
		return all
	}
	if !after.Witnesses.IsZero() {
		all = append(all, fmt.Sprintf("nothing is signed without %s from %s; make sure that the coordinator can reach each witness",
			words.Count(after.Witnesses.Quorum, "cosignature"), words.Names(witnessKeys(&after))))
	}
	return append(all, witnessWarnings(after)...)
}

// raisedThresholds returns a warning for each suite whose packages an index may list, and whose threshold rises.
func raisedThresholds(before, after *policy.Policy) (warnings []string) {
	for _, suite := range after.Suites {
		old, err := before.Suite(suite.Name)
		if err == nil && suite.Threshold > old.Threshold && isListed(after, suite.Name) {
			warnings = append(warnings, fmt.Sprintf("machines with reprosign-verify will refuse the packages of suite %s that fewer than %d operators built; "+
				"have them rebuilt with reprosign submit --listed, or with --again if their source is not in Git", suite.Name, suite.Threshold))
		}
	}
	return warnings
}

// exemptNamesWarnings returns a warning for each index that stops honoring exemptions by
// name, which let it list new versions of a package without a rebuild.
func exemptNamesWarnings(before, after *policy.Policy) (warnings []string) {
	for _, suite := range after.Suites {
		for _, x := range suite.Indexes {
			if x.ExemptNames || !hasExemptNames(before, suite.Name, x.Name) {
				continue
			}
			effect := "machines with reprosign-verify will refuse the packages that are exempt only by name"
			if x.Rule == attest.IndexAll {
				effect = "the whole index is refused while it lists a package that is exempt only by name, even with keep_exempted"
			}
			warnings = append(warnings, fmt.Sprintf("index %s of suite %s loses exempt_names: %s; "+
				"first remove or rebuild these packages, or exempt their files", x.Name, suite.Name, effect))
		}
	}
	return warnings
}

// hasExemptNames reports whether the named index exists in p and has exempt_names set.
func hasExemptNames(p *policy.Policy, suite, index string) bool {
	s, err := p.Suite(suite)
	if err != nil {
		return false
	}
	x, err := s.Index(index)
	return err == nil && x.ExemptNames
}

// isListed reports whether any index may list the packages of suite, either as the suite's
// own index or through its Also field.
func isListed(p *policy.Policy, suite string) bool {
	for _, s := range p.Suites {
		for _, x := range s.Indexes {
			if s.Name == suite || slices.Contains(x.Also, suite) {
				return true
			}
		}
	}
	return false
}

// witnessWarnings returns a warning if p has no witnesses, or if their quorum does not
// require two operators other than the log's.
func witnessWarnings(p policy.Policy) []string {
	switch {
	case p.Witnesses.IsZero():
		return []string{"the log has no witnesses: every verdict will say unwitnessed"}
	case !p.Witnessed():
		return []string{fmt.Sprintf("a quorum of %s is possible with fewer than two operators other than %s: every verdict will say unwitnessed",
			words.Count(p.Witnesses.Quorum, "cosignature"), p.Log.Operator)}
	}
	return nil
}

// expiringKeyWarnings returns a warning for each rebuilder whose key expires before the policy.
func expiringKeyWarnings(p policy.Policy) (warnings []string) {
	for i := range p.Rebuilders {
		if r := &p.Rebuilders[i]; r.ValidUntil < p.Expires {
			warnings = append(warnings, fmt.Sprintf("the key of rebuilder %s expires at %v, before the policy does", r.Key.Name(), r.ValidUntil))
		}
	}
	return warnings
}
