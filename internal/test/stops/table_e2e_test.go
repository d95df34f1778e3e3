//go:build e2e

// Package stops_test plays every event at every moment for every kind of signature, and compares what
// signer, verifier and monitor do with the table in the threat model. go test -v logs their reasons.
package stops_test

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// moments are the columns of the table.
var moments = []struct {
	name string
	play func(s *fixture, j *job, happen func()) (signer, verifier string)
}{
	{"Before the decision", beforeTheDecision}, {"Before the signature", beforeTheSignature}, {"After it", afterTheSignature},
}

func TestE2EEveryEventStopsWhatTheThreatModelSays(t *testing.T) {
	t.Parallel()
	all := kinds(t)
	table := readTable(t, all)
	for _, k := range all {
		for _, e := range events() {
			t.Run(k.name+"/"+e.name, func(t *testing.T) {
				t.Parallel()
				var got []string
				for _, m := range moments {
					t.Log(m.name)
					s := newFixture(t, k)
					j := k.request(s, 0)
					signer, verifier := m.play(s, j, func() { e.happen(s, j) })
					got = append(got, signer+", "+verifier+", "+s.runMonitor())
					if !e.lasts && signer != signs {
						s.requestAgain()
					}
				}
				if want := table[[2]string{k.name, e.name}]; !slices.Equal(got, want) {
					t.Errorf("got | %s | %s | %s |\nthe table has %q", k.name, e.name, strings.Join(got, " | "), want)
				}
			})
		}
	}
}

// readTable returns the cells by kind and event. A family stands for the kinds that the page lists for it.
func readTable(t *testing.T, all []kind) map[[2]string][]string {
	t.Helper()
	_, section, _ := strings.Cut(string(testkit.Must(os.ReadFile(testkit.Path("docs/design/threats/stops.md")))), "\n## What stops a signature\n")
	section, _, _ = strings.Cut(section, "\n## ")
	table := map[[2]string][]string{}
	for line := range strings.Lines(section) {
		cells := strings.Split(strings.Trim(strings.ReplaceAll(line, "**", ""), "| \n"), " | ")
		if len(cells) != 2+len(moments) {
			continue
		}
		named := strings.Split(cells[0], ", ")
		for _, k := range all {
			if !slices.Contains(named, k.name) && (!slices.Contains(named, k.family) || !strings.Contains(section, "`"+k.name+"`")) {
				continue
			}
			for _, name := range eventsIn(cells[1]) {
				key := [2]string{k.name, name}
				if table[key] != nil || !slices.ContainsFunc(events(), func(e event) bool { return e.name == name }) {
					t.Errorf("the table has %q twice, or no such event is played", key)
				}
				table[key] = cells[2:]
			}
		}
	}
	return table
}

// eventsIn reads a list such as "withdrawn; stolen: signer, log key".
func eventsIn(cell string) (names []string) {
	for part := range strings.SplitSeq(cell, "; ") {
		what, whose, several := strings.Cut(part, ": ")
		if !several {
			names = append(names, part)
			continue
		}
		for one := range strings.SplitSeq(whose, ", ") {
			names = append(names, one+" "+what)
		}
	}
	return names
}

const signs = "signs"

// word is the table's word for an answer of the signer.
func word(reply bus.SignReply) string {
	switch e := reply.Error; {
	case e == nil:
		return signs
	case e.Kind == bus.KindUnavailable, e.Kind == bus.KindNotReady:
		return "waits"
	case e.Kind == bus.KindConflict, strings.Contains(e.Message, "open the release again"):
		return "anew"
	default:
		return "refuses"
	}
}

// progress is a job with what it has got so far.
type progress struct {
	*job

	s        *fixture
	policies []*attest.Envelope // up to the decision's policy
	key      attest.VerifierKey // of the signer that was asked last
	decision evidence.Logged
}

func (s *fixture) begin(j *job) *progress { return &progress{job: j, s: s} }

func (p *progress) askDecision() bus.SignReply {
	p.policies = p.s.policies
	p.key = p.s.Signer.VerifierKey
	return p.s.callSigner(p.s.state, p.decide)
}

// logDecision has the decision's checkpoint signed and cosigned as by a log, which may be an earlier one.
func (p *progress) logDecision(reply bus.SignReply, as evidencetest.Log) {
	s := p.s
	if reply.Error != nil {
		s.t.Fatalf("no decision: %v", reply.Error)
	}
	entry := s.Log.Append(s.t, reply.Made, p.key)
	log := *s.Log
	log.Key = as.Key
	log.Witnesses = as.Witnesses
	p.decision = evidence.Logged{Envelope: reply.Made, Proof: log.Prove(s.t, entry)}
	s.served.Set(p.path, p.evidence(p.policies, p.decision, bus.SignReply{}))
}

func (p *progress) askSignature(state string) bus.SignReply {
	p.key = p.s.Signer.VerifierKey
	return p.s.callSigner(state, func(signer bus.Signer) bus.SignReply { return p.sign(signer, p.decision) })
}

// logSignature returns the evidence.
func (p *progress) logSignature(reply bus.SignReply) []byte {
	s := p.s
	if reply.Error != nil {
		s.t.Fatalf("no signature: %v", reply.Error)
	}
	s.Log.Append(s.t, reply.Made, p.key)
	s.served.Set(p.path, p.evidence(p.policies, p.decision, reply))
	return s.served.File(p.path)
}

// beforeTheDecision logs a refused decision all the same, from a signer that missed the event. The
// other signer must not sign on it.
func beforeTheDecision(s *fixture, j *job, happen func()) (signer, verifier string) {
	missed, log := s.begin(j), *s.Log
	early := missed.askDecision()
	happen()
	p := s.begin(j)
	reply := p.askDecision()
	if reply.Error == nil {
		p.logDecision(reply, *s.Log)
		reply = p.askSignature(s.state)
		if reply.Error != nil {
			return word(reply), "–"
		}
		return signs, s.verify(p.logSignature(reply))
	}
	missed.logDecision(early, log)
	if missed.askSignature(s.state).Error == nil {
		s.t.Error("the signer signs on a decision that it has refused to make")
	}
	return word(reply), "–"
}

// beforeTheSignature logs the signature of a signer that missed the event, whatever the other one does.
func beforeTheSignature(s *fixture, j *job, happen func()) (signer, verifier string) {
	p := s.begin(j)
	p.logDecision(p.askDecision(), *s.Log)
	missed := *p
	early := missed.askSignature(s.t.TempDir())
	happen()
	signer = word(p.askSignature(s.state))
	return signer, s.verify(missed.logSignature(early))
}

// afterTheSignature asks for the same signature again.
func afterTheSignature(s *fixture, j *job, happen func()) (signer, verifier string) {
	p := s.begin(j)
	p.logDecision(p.askDecision(), *s.Log)
	first := p.askSignature(s.state)
	data := p.logSignature(first)
	happen()
	again := p.askSignature(s.state)
	if again.Error == nil && !slices.EqualFunc(first.Signatures, again.Signatures, bytes.Equal) {
		s.t.Error("there is a second signature")
	}
	return word(again), s.verify(data)
}

// requestAgain requires that a new request with the keys of now gets a signature that verifies.
func (s *fixture) requestAgain() {
	s.t.Log("A new request")
	p := s.begin(s.kind.request(s, 1))
	p.logDecision(p.askDecision(), *s.Log)
	if verdict := s.verify(p.logSignature(p.askSignature(s.state))); verdict != "valid" {
		s.t.Errorf("its signature is %s", verdict)
	}
}
