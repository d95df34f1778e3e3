package served

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexhealth"
	"github.com/reprosign/reprosign/internal/service/health"
)

// Findings returns a finding for each index of p whose host is ahead, or has not received an
// announced upload. A host that is merely not known to be current gets none, because hooks
// and directories report no uploads. The findings name the hosts; see [WithoutAddresses].
func Findings(p *policy.Policy, records []bus.HostRecord) []health.Finding {
	var findings []health.Finding
	for _, record := range records {
		r := indexhealth.Repository(record.Index)
		if !hasIndex(p, r) {
			continue // Nobody can publish it any more.
		}
		var commands words.Invocation
		publish := commands.Elsewhere(slices.Concat([]string{"publish"}, placeOf(record), indexhealth.FlagsFor(p, r))...)

		f := health.Finding{Level: health.Problem, Topic: health.Index, Name: r.HostName(), Detail: record.Remote}
		standing := Compare(record.Served, record.Last)
		switch {
		case standing == Ahead:
			f.Text = fmt.Sprintf("clients get a later index %v than the restored server knows", r)
			f.Advice = CatchUpAdvice(record.Lost, publish)
		case standing != Current && record.IsAnnounced:
			f.Text = fmt.Sprintf("the last signed index %v has not arrived on its host, so clients get an earlier one, even if it lists withdrawn packages", r)
			f.Advice = fmt.Sprintf("unless its job is still running, deliver it with `%s`", publish)
		default:
			continue
		}
		findings = append(findings, f)
	}
	return findings
}

// CatchUpAdvice returns the steps after which the coordinators know again what a host serves.
// lost names the served releases that a restore has lost, and publish is the command that
// publishes the repository.
func CatchUpAdvice(lost []string, publish string) string {
	if len(lost) == 0 {
		return fmt.Sprintf("run `%s`, so that the server knows what clients get", publish)
	}
	return fmt.Sprintf("submit %s again, or repeat the job that did so, and then run `%s`", words.And(lost), publish)
}

func hasIndex(p *policy.Policy, r indexhealth.Repository) bool {
	suite, err := p.Suite(r.Suite)
	if err == nil {
		_, err = suite.Index(r.Index)
	}
	return err == nil
}

// placeOf returns the arguments that name the repository of record for reprosign publish.
func placeOf(record bus.HostRecord) []string {
	if record.Remote == "" {
		return []string{"DIR"}
	}
	return []string{"--remote", record.Remote}
}

// WithoutAddresses returns a copy of findings whose advice has [Placeholder] in place of each
// host's address, which is only for the operator. A finding has that address as its detail.
func WithoutAddresses(findings []health.Finding) []health.Finding {
	findings = slices.Clone(findings)
	for i, f := range findings {
		if f.Topic == health.Index && f.Detail != "" {
			findings[i].Advice = strings.ReplaceAll(f.Advice, "--remote "+words.Shell(f.Detail), "--remote "+Placeholder)
		}
	}
	return findings
}
