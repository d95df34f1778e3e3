package health

import (
	"crypto/x509"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
)

const (
	day = 24 * time.Hour

	// Notice is how long before the expiry of a policy or a certificate the warnings begin.
	Notice = 90 * 24 * time.Hour
)

// PolicyFile is the file in a coordinator's state directory that holds a copy of its newest
// policy. With it, reprosign doctor can report upcoming expiries while the coordinator is
// not running.
const PolicyFile = "newest-policy.json"

// Expiry describes something that expires, such as a policy or a certificate. [Expiry.At]
// turns it into a [Finding], the result of a health check, to which it copies Topic and
// Name.
type Expiry struct {
	Topic  Topic
	Name   string
	What   string // names the thing, as the subject of the finding's text
	Ends   attest.Time
	Notice time.Duration // how long before Ends the warnings begin
	After  Level         // the finding's level after Ends
	Advice string
}

// At returns the finding about e at the time now: [OK] at first, a [Warning] during the
// notice period, and e.After once it has expired.
func (e Expiry) At(now time.Time) Finding {
	f := Finding{Topic: e.Topic, Name: e.Name, Ends: e.Ends, Advice: e.Advice}
	date := e.Ends.Time().UTC().Format(time.DateOnly)
	switch left := e.Ends.Time().Sub(now); {
	case left <= 0:
		f.Level = e.After
		f.Text = fmt.Sprintf("%s expired on %s", e.What, date)
	case left < day && left <= e.Notice:
		f.Level = Warning
		f.Text = fmt.Sprintf("%s expires on %s, in less than a day", e.What, date)
	case left <= e.Notice:
		f.Level = Warning
		f.Text = fmt.Sprintf("%s expires on %s, in %s", e.What, date, words.Count(int(left/day), "day"))
	default:
		f.Level = OK
		f.Text = fmt.Sprintf("%s is valid until %s", e.What, date)
		f.Advice = ""
	}
	return f
}

// OfPolicy returns findings about the expiry of p, and of the rebuilder keys that expire
// before p. It also reports the indexes that undo their suite's protections.
func OfPolicy(p *policy.Policy, now time.Time) []Finding {
	findings := []Finding{Expiry{
		Topic: Policy, What: policyTitle(p), Ends: p.Expires, Notice: Notice, After: Stopped,
		Advice: "nothing is signed under an expired policy; an admin renews it with `reprosign policy edit --renew`",
	}.At(now)}
	for i := range p.Rebuilders {
		if r := &p.Rebuilders[i]; r.ValidUntil < p.Expires {
			findings = append(findings, Expiry{
				Topic: RebuilderKey, Name: r.Key.Name(), What: "the key of rebuilder " + r.Key.Name(), Ends: r.ValidUntil, Notice: Notice, After: Warning,
				Advice: "votes with an expired key do not count; an admin changes its valid_until, or removes it, with `reprosign policy edit`",
			}.At(now))
		}
	}
	return append(findings, ofOpenIndexes(p)...)
}

// ofOpenIndexes returns a warning for each index that accepts any package, although its
// suite requires signed tags or confirmed builds. Clients such as apt check only the
// signature of the index, so a publisher could bypass these requirements.
func ofOpenIndexes(p *policy.Policy) (findings []Finding) {
	for _, s := range p.Suites {
		for _, x := range s.Indexes {
			if x.Rule != attest.IndexReport || s.Tags == nil && !s.ConfirmedBuilds {
				continue
			}
			findings = append(findings, Finding{
				Level: Warning, Topic: Policy, Name: s.Name + "." + x.Name,
				Text:   fmt.Sprintf("index %s of suite %s has the rule report, so a publisher alone can add any package", x.Name, s.Name),
				Advice: fmt.Sprintf("an admin requires a rebuild of each new package with `reprosign index rule new --suite %s --index %s`", s.Name, x.Name),
			})
		}
	}
	return findings
}

// ReportsOtherPolicy reports whether findings include the expiry finding of [OfPolicy] for
// a policy other than p.
func ReportsOtherPolicy(findings []Finding, p *policy.Policy) bool {
	return slices.ContainsFunc(findings, func(f Finding) bool {
		// OfPolicy gives the policy's expiry no name, so only the text tells which policy
		// is meant.
		isExpiry := f.Topic == Policy && f.Name == ""
		return isExpiry && !strings.HasPrefix(f.Text, policyTitle(p)+" ")
	})
}

func policyTitle(p *policy.Policy) string { return fmt.Sprintf("policy %d", p.Serial) }

// FromPolicy reports whether f has one of the topics that [OfPolicy] uses.
func (f Finding) FromPolicy() bool { return f.Topic == Policy || f.Topic == RebuilderKey }

// WithoutRetired returns a copy of findings without those about OpenPGP certificates that p
// no longer uses.
func WithoutRetired(findings []Finding, p *policy.Policy) []Finding {
	return slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool {
		fingerprint := path.Base(f.Name) // with several signers, a signer's name may precede it
		if f.Topic != Certificate || attest.CheckFingerprint(fingerprint) != nil {
			return false
		}
		suites, indexes := p.Uses(fingerprint)
		return suites+indexes+p.ApprovedUses(fingerprint) == 0
	})
}

// OfTLSCertificate returns a finding about the expiry of c, a TLS certificate of the bus
// (if role is [RoleBus]) or of the database. Short-lived certificates are renewed
// automatically, so the warning begins no earlier than the last quarter of the lifetime.
// Expiry is a [Problem] rather than [Stopped], because open connections outlast it, and
// other servers have other certificates.
func OfTLSCertificate(role Role, what string, c *x509.Certificate, now time.Time) Finding {
	e := Expiry{
		Topic: DatabaseCertificate, What: what, Ends: attest.At(c.NotAfter), Notice: min(Notice, c.NotAfter.Sub(c.NotBefore)/4), After: Problem,
		Advice: "nobody can connect once it has expired; replace it, and reload PostgreSQL",
	}
	if role == RoleBus {
		e.Topic = BusCertificate
		e.Advice = "nobody can connect once it has expired; replace it (docs/operate/troubleshooting.md), on a single machine with `reprosign address ADDRESS`"
	}
	return e.At(now)
}
