package main

import (
	"context"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
)

// trustTimeout limits requests that are made only to update the trust file, which contains
// the policy that this user trusts. It is short, because no command depends on these
// requests.
const trustTimeout = 5 * time.Second

// ownTrust returns the configured trust file if it may advance automatically, and otherwise
// nil. To advance means to replace the file's policy by a newer one that this admin has
// reviewed and the coordinator has accepted. A file named with --trust or $REPROSIGN_TRUST
// never advances.
func (a *app) ownTrust() *setup.OwnTrust {
	isFlag := a.settingFlags != nil && a.settingFlags.Changed("trust")
	if isFlag || a.getenv("REPROSIGN_TRUST") != "" {
		return nil
	}
	settings, _ := a.configFile() // loadSettings has already reported any error
	return setup.OpenOwnTrust(settings, a.settings.Trust)
}

// reviewForOwnTrust sets the callbacks of p so that the admin's review of the next policy
// is recorded. The admin's trust file can then advance to that policy once it is accepted.
func (a *app) reviewForOwnTrust(p *policyedit.Proposal) {
	own := a.ownTrust()
	if own == nil {
		return
	}
	review := p.Review
	p.Review = func(before, after policy.Policy) {
		a.explainMissedChanges(own, before)
		review(before, after)
	}
	p.Reviewed = func(next policyedit.Draft) {
		if err := own.RecordReview(next.Serial, next.Envelope); err != nil {
			a.Warnf("your trust file will keep policy %d: %v", own.Pinned.Serial, err)
		}
	}
}

// explainMissedChanges shows what current permits beyond the policy in the admin's trust file. The
// admin may never have seen these changes, and the file will advance past them.
func (a *app) explainMissedChanges(own *setup.OwnTrust, current policy.Policy) {
	if own.Pinned.Serial >= current.Serial {
		return
	}
	heading := fmt.Sprintf("Your trust file has policy %d. Policy %d, which is in force, already permits more:\n", own.Pinned.Serial, current.Serial)
	for _, c := range policydiff.Summarize(&own.Pinned.Policy, &current, attest.At(time.Now())) {
		if c.Loosens {
			fmt.Fprintf(a.Stdout, "%s  %s\n", heading, words.Plain(c.Text))
			heading = ""
		}
	}
}

// policiesForTrust fetches the coordinator's policies for [app.advanceTrust]. It returns
// nil unless the admin has reviewed a policy to which the trust file has yet to advance. It
// ignores errors, because the next command retries.
func (a *app) policiesForTrust(ctx context.Context, conn *bus.Conn) []*attest.Envelope {
	if !setup.HasTrustReview(a.settings.Trust) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, trustTimeout)
	defer cancel()
	reply, _ := conn.Policies(ctx, bus.PolicyRequest{})
	return reply.Policies
}

// advanceTrust updates the admin's trust file to the policy that the admin has reviewed, if
// that policy is among accepted.
func (a *app) advanceTrust(accepted []*attest.Envelope) {
	if len(accepted) == 0 {
		return
	}
	own := a.ownTrust()
	if own == nil {
		return
	}
	pinned, err := own.Advance(accepted)
	if err != nil {
		a.Warnf("your trust file keeps policy %d: %v", own.Pinned.Serial, err)
	}
	if pinned != nil {
		a.Notef("your trust file %s now has policy %d", shellPath(own.Path), pinned.Serial)
	}
}

// hintOutdatedTrust prints which trust files must be replaced now that the policy current
// has superseded before.
func (a *app) hintOutdatedTrust(before, current policy.Policy) {
	if drawback := policyedit.OutdatedTrust(&before, &current); drawback != "" {
		a.Hintf("an older trust file %s; create CI's secret again with %s ci-secret, publish each repository, and then give the new trust.json to your users",
			drawback, a.commandPrefix())
	}
	if a.ownTrustDrawback(&current) != "" {
		a.Hintf("your own trust file is outdated too, so replace it first: cp trust/trust.json %s", shellPath(a.settings.Trust))
	}
}

// refreshTrust advances the trust file if possible, as a side effect of [app.connect], and
// warns if the file is still outdated. Call it before copying the trust file. It does
// nothing if the server is unreachable, because the file can be copied offline.
func (a *app) refreshTrust(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, trustTimeout)
	defer cancel()
	// Make only one attempt to connect.
	patience := a.settings.NATS.Patience
	a.settings.NATS.Patience = 0
	conn, err := a.connect(ctx)
	a.settings.NATS.Patience = patience // Restore the value, because the caller copies the settings too.
	if err != nil {
		return
	}
	defer conn.Close()
	current, err := a.newestPolicy(ctx, conn)
	if err != nil {
		return
	}
	if drawback := a.ownTrustDrawback(&current.Policy); drawback != "" {
		a.Warnf("your trust file is older than policy %d, and %s", current.Serial, drawback)
		a.hintReplacingTrust()
	}
}

// ownTrustDrawback describes the harm of keeping the configured trust file under the policy
// current, such as "still accepts the stolen key". It returns "" if the file needs no
// update or cannot be read.
func (a *app) ownTrustDrawback(current *policy.Policy) string {
	trust, err := a.trust()
	if err != nil {
		return ""
	}
	pinned, _, err := trust.Pinned()
	if err != nil {
		return ""
	}
	return policyedit.OutdatedTrust(&pinned.Policy, current)
}
