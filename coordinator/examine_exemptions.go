package coordinator

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/service/health"
)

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
