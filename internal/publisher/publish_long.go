package publisher

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

// warnOfLongSignatures says who cannot install the rpm packages with these names, and what helps.
func (c *Client) warnOfLongSignatures(ctx context.Context, names []string) {
	h, _ := c.Conn.Health(ctx, bus.HealthRequest{}) // Without a response, the advice covers both cases.
	c.Progress.Warnf("%s, cannot install %s, because the signature is too long for them; %s",
		health.OldRPM, abbreviateList(names), words.Plain(adviseOnLongSignatures(h.Findings)))
}

// adviseOnLongSignatures returns the next step, which depends on whether the signers have switched.
func adviseOnLongSignatures(findings []health.Finding) string {
	findings = health.CompareRPMSignatures(findings)
	i := slices.IndexFunc(findings, func(f health.Finding) bool { return f.Topic == health.RPM })
	if i < 0 {
		return "once the admins have switched the signers to short signatures, release a new version (" + health.ShortSignaturesPage + ")"
	}
	if findings[i].Level == health.OK {
		return findings[i].Text + ", but signed packages keep their long signature, so release a new version"
	}
	return "tell the admins: " + findings[i].Advice
}
