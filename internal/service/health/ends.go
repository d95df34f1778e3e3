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

	// Notice is how long before the end of a policy or a certificate the warnings begin.
	Notice = 90 * 24 * time.Hour
)

// PolicyFile is where a coordinator notes its newest policy, in its state directory. It is read
// only to find out what ends soon while the coordinator does not run.
const PolicyFile = "newest-policy.json"

// Expiry is something that expires.
type Expiry struct {
	Topic  Topic
	Name   string
	What   string // the subject of a sentence
	Ends   attest.Time
	Notice time.Duration // how long before the end the warnings begin
	After  Level         // once it has expired
	Advice string
}

// At returns the finding about it at a time.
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

// OfPolicy reports the end of a policy, and of the rebuilders' keys that end before it.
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
	return findings
}

// ReportsOtherPolicy reports whether findings include what [OfPolicy] returns for a policy other than p.
func ReportsOtherPolicy(findings []Finding, p *policy.Policy) bool {
	return slices.ContainsFunc(findings, func(f Finding) bool {
		isExpiry := f.Topic == Policy && f.Name == ""
		return isExpiry && !strings.HasPrefix(f.Text, policyTitle(p)+" ")
	})
}

func policyTitle(p *policy.Policy) string { return fmt.Sprintf("policy %d", p.Serial) }

// FromPolicy reports whether [OfPolicy] makes findings of this topic.
func (f Finding) FromPolicy() bool { return f.Topic == Policy || f.Topic == RebuilderKey }

// WithoutRetired returns the findings that are not about an OpenPGP certificate which a policy no longer names.
func WithoutRetired(findings []Finding, p *policy.Policy) []Finding {
	return slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool {
		fingerprint := path.Base(f.Name) // If there are several signers, the name may begin with one of them.
		if f.Topic != Certificate || attest.CheckFingerprint(fingerprint) != nil {
			return false
		}
		suites, indexes := p.Uses(fingerprint)
		return suites+indexes+p.ApprovedUses(fingerprint) == 0
	})
}

// OfTLSCertificate reports the end of a certificate of the bus or the database. Certificates with a
// short life are renewed by programs, so the warning begins no earlier than in its last quarter.
// The end itself stops nothing: connections outlast it, and other servers have other certificates.
func OfTLSCertificate(of Role, what string, c *x509.Certificate, now time.Time) Finding {
	e := Expiry{
		Topic: DatabaseCertificate, What: what, Ends: attest.At(c.NotAfter), Notice: min(Notice, c.NotAfter.Sub(c.NotBefore)/4), After: Problem,
		Advice: "nobody can connect once it has expired; replace it, and reload PostgreSQL",
	}
	if of == RoleBus {
		e.Topic = BusCertificate
		e.Advice = "nobody can connect once it has expired; replace it (docs/operate/troubleshooting.md), on a single machine with `reprosign address ADDRESS`"
	}
	return e.At(now)
}
