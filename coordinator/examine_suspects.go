package coordinator

import (
	"context"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

// Suspect is a release that was not signed because builds differed, and whose diagnosis
// suggests that the machine of a publisher or a rebuilder is faulty or compromised.
type Suspect struct {
	Release   attest.Digest
	Source    string
	Version   string
	Diagnosis bus.Diagnosis
}

// examineSuspects warns of machines that may be compromised. A later release that is signed does not
// end the warning, because an attacker who was caught once would let the next build pass.
func (e *Examiner) examineSuspects(ctx context.Context, p *policy.Policy) ([]health.Finding, error) {
	newest, count, err := e.config.Store.Suspects(ctx, suiteNames(p), dissentWindow, stuckListed)
	if err != nil || count == 0 {
		return nil, err
	}
	first := newest[0]
	text := fmt.Sprintf("%s was not signed. %s", first.title(), first.Diagnosis.Text)
	if count > 1 {
		text += " " + describeOthers(newest[1:], count-1)
	}
	advice := fmt.Sprintf("`reprosign explain %s` shows what differs, and what to do; when the cause is known, an admin ends this warning with "+
		"`reprosign withdraw %[1]s --only-release --reason examined --as admin --key ADMIN-KEY`", first.Release.Short())
	return []health.Finding{{
		Level: health.Warning, Topic: health.Releases, Name: suspectName(newest), Text: strings.TrimSuffix(text, "."), Advice: advice,
	}}, nil
}

func suspectName(suspects []Suspect) string {
	var releases []attest.Digest
	for _, s := range suspects {
		releases = append(releases, s.Release)
	}
	return health.SuspectName(releases)
}

func (s Suspect) title() string {
	return fmt.Sprintf("%s %s (release %s)", s.Source, s.Version, s.Release.Short())
}

// describeOthers returns a sentence about count further suspects, which lists those in
// named.
func describeOthers(named []Suspect, count int) string {
	var titles []string
	for _, s := range named {
		titles = append(titles, s.title())
	}
	if count > len(named) {
		titles = append(titles, words.Count(count-len(named), "more release"))
	}
	return "A machine also built something else for " + words.And(titles) + "."
}

func suiteNames(p *policy.Policy) []string {
	var names []string
	for _, suite := range p.Suites {
		names = append(names, suite.Name)
	}
	return names
}
