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

// exemptionNotice is how long before the end of an exemption the warning begins.
const exemptionNotice = 14 * 24 * time.Hour

// exemptionReader is a reader that lists the exemptions in force, by when they end.
type exemptionReader interface {
	Exemptions(ctx context.Context) ([]Exemption, error)
	NameExemptions(ctx context.Context) ([]NameExemption, error)
}

// examineExemptions warns of exemptions that end soon. Several admins must sign a new one, which takes days.
func (e *Examiner) examineExemptions(ctx context.Context, p *policy.Policy, now attest.Time) ([]health.Finding, error) {
	reader, ok := e.config.Reader.(exemptionReader)
	if !ok {
		return nil, nil
	}
	files, err := reader.Exemptions(ctx)
	if err != nil {
		return nil, err
	}
	names, err := reader.NameExemptions(ctx)
	if err != nil {
		return nil, err
	}
	soon := now.Add(exemptionNotice)
	files = slices.DeleteFunc(files, func(x Exemption) bool { return x.Until > soon })
	names = slices.DeleteFunc(names, func(x NameExemption) bool { return x.Until > soon })

	var findings []health.Finding
	if len(files) > 0 {
		advice := "listed files stay; the admins need `reprosign index exempt` again only for files that are not listed yet"
		findings = append(findings, ofEndingExemptions(p, "file", len(files), files[0].Until, advice))
	}
	if len(names) > 0 {
		count := 0
		for _, x := range names {
			count += len(x.Packages)
		}
		advice := "listed files stay, but new versions are refused, and machines with reprosign-verify refuse the listed files too; " +
			"the admins renew it with `reprosign index exempt --suite SUITE --packages-from FILE`"
		findings = append(findings, ofEndingExemptions(p, "package name", count, names[0].Until, advice))
	}
	return findings, nil
}

// ofEndingExemptions takes the advice that holds if all indexes keep their exempted files.
func ofEndingExemptions(p *policy.Policy, what string, count int, first attest.Time, advice string) health.Finding {
	if refusesEndedExemptions(p) {
		advice = "an index that still lists such a file is then refused; the admins renew it with `reprosign index exempt`, " +
			"or let listed files stay with `reprosign policy edit --keep-exempted on`, which requires policy format 5"
	}
	return health.Finding{
		Level: health.Warning, Topic: health.Exemption, Name: what, Ends: first, Advice: advice,
		Text: fmt.Sprintf("the exemption of %s ends within two weeks, at the earliest on %s", words.Count(count, what), first.Time().UTC().Format(time.DateOnly)),
	}
}

// refusesEndedExemptions reports whether the end of an exemption can block one of the policy's indexes.
func refusesEndedExemptions(p *policy.Policy) bool {
	return slices.ContainsFunc(p.Suites, func(s policy.Suite) bool {
		return slices.ContainsFunc(s.Indexes, func(x policy.Index) bool { return !x.KeepExempted && x.Rule != attest.IndexReport })
	})
}
