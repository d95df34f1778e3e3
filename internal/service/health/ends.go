package health

import (
	"crypto/x509"
	"fmt"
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

// ending is something that expires.
type ending struct {
	topic  Topic
	name   string
	what   string // the subject of a sentence
	ends   attest.Time
	notice time.Duration
	after  Level // once it has expired
	advice string
}

func (e ending) at(now time.Time) Finding {
	f := Finding{Topic: e.topic, Name: e.name, Ends: e.ends, Advice: e.advice}
	date := e.ends.Time().UTC().Format(time.DateOnly)
	switch left := e.ends.Time().Sub(now); {
	case left <= 0:
		f.Level, f.Text = e.after, fmt.Sprintf("%s expired on %s", e.what, date)
	case left < day:
		f.Level, f.Text = Warning, fmt.Sprintf("%s expires on %s, in less than a day", e.what, date)
	case left <= e.notice:
		f.Level, f.Text = Warning, fmt.Sprintf("%s expires on %s, in %s", e.what, date, words.Count(int(left/day), "day"))
	default:
		f.Level, f.Text, f.Advice = OK, fmt.Sprintf("%s is valid until %s", e.what, date), ""
	}
	return f
}

// OfPolicy reports the end of a policy, and of the rebuilders' keys that end before it.
func OfPolicy(p *policy.Policy, now time.Time) []Finding {
	findings := []Finding{ending{
		topic: Policy, what: fmt.Sprintf("policy %d", p.Serial), ends: p.Expires, notice: Notice, after: Stopped,
		advice: "nothing is signed under an expired policy; an admin renews it with `reprosign policy edit --renew`",
	}.at(now)}
	for i := range p.Rebuilders {
		if r := &p.Rebuilders[i]; r.ValidUntil < p.Expires {
			findings = append(findings, ending{
				topic: RebuilderKey, name: r.Key.Name(), what: "the key of rebuilder " + r.Key.Name(), ends: r.ValidUntil, notice: Notice, after: Warning,
				advice: "votes with an expired key do not count; an admin changes its valid_until, or removes it, with `reprosign policy edit`",
			}.at(now))
		}
	}
	return findings
}

// FromPolicy reports whether [OfPolicy] makes findings of this topic.
func (f Finding) FromPolicy() bool { return f.Topic == Policy || f.Topic == RebuilderKey }

// OfBusCertificate reports the end of the TLS certificate of the message bus. Certificates with a
// short life are renewed by programs, so the warning begins no earlier than in its last quarter.
func OfBusCertificate(c *x509.Certificate, now time.Time) Finding {
	return ending{
		topic: BusCertificate, what: "the TLS certificate of the bus", ends: attest.At(c.NotAfter),
		notice: min(Notice, c.NotAfter.Sub(c.NotBefore)/4), after: Stopped,
		advice: "nobody can connect after its end; replace it, on a single machine with `reprosign address ADDRESS`",
	}.at(now)
}
