package publisher

import (
	"context"
	"slices"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

// warnOfLongSignatures warns that old versions of rpm cannot install the packages in names
// because their signatures are too long, and adds advice. Signers make signatures in a long
// or a short form, depending on a setting.
func (c *Client) warnOfLongSignatures(ctx context.Context, names []string) {
	// If this fails, there are no findings, and the advice is general.
	h, _ := c.Conn.Health(ctx, bus.HealthRequest{})
	c.Progress.Warnf("%s, cannot install %s, because the signature is too long for them; %s",
		health.OldRPM, abbreviateList(names), words.Plain(adviseOnLongSignatures(h.Findings)))
}

// adviseOnLongSignatures returns the user's next step, which depends on whether findings
// show that the signers have switched to short signatures.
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
