package sequencer

import (
	"errors"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/service/health"
)

const addressAdvice = "give the witness a url with `reprosign policy edit`, or add a table [[witnesses]] to the coordinator's configuration and restart it"

const unknownLogAdvice = "send its operator the newest policy, to run `reprosign join POLICY` (with its --dir, if any) and restart it; " +
	"for a public witness, apply with the log's key; " +
	"if a restore has ended this log, this installation is an old copy: stop it"

// Findings returns the health of the log and its witnesses as of the last round, which is
// the last attempt to add entries and publish a checkpoint. It does not block. The caller
// must not change the result.
func (s *Sequencer) Findings() []health.Finding {
	findings := []health.Finding{health.Checking}
	if last := s.findings.Load(); last != nil {
		findings = *last
	}
	// A disproof is another party's checkpoint that contradicts the database.
	if d := s.disproof.Load(); d != nil {
		return health.Merge([]health.Finding{health.Forked(d.why)}, findings)
	}
	return findings
}

// updateFindings stores the health findings for a round that ended with err.
func (s *Sequencer) updateFindings(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	findings := append(s.examineWitnesses(), s.examineLog(err))
	s.findings.Store(&findings)
}

// examineLog returns the finding about the log for a round that ended with err. The caller
// holds s.mu.
func (s *Sequencer) examineLog(err error) health.Finding {
	if f, ok := errors.AsType[*fork](err); ok {
		return health.Forked(f.why)
	}
	f := health.Finding{Level: health.Stopped, Topic: health.Log}
	var missing *missingError
	switch {
	// An earlyError only means that the next checkpoint is not due yet.
	case err == nil, errors.As(err, new(*earlyError)):
		f.Level, f.Text = health.OK, fmt.Sprintf("log %s has size %d", s.key.Name(), s.signed.Size)
	case errors.Is(err, coordinator.ErrForked):
		f = health.Forked("the database does not continue what was signed")
		f.Detail = err.Error()
	case errors.As(err, &missing):
		f.Text, f.Advice = "the log is "+missing.message, waitAdvice(s.lastRule, missing.removable)
	default:
		// The finding is about this coordinator, because another one may be able to write
		// the log.
		f.Topic = health.Coordinator
		f.Name = "log"
		f.Role = health.RoleCoordinator
		f.Text, f.Detail = "the log cannot be written", err.Error()
		f.Advice = "check the database and its disk; the coordinator's log has the cause"
	}
	return f
}

// waitAdvice tells the operator how to end a wait for witnesses. The suggested command
// removes the witnesses in removable. It needs no --witness-quorum, because the other
// witnesses respond and policy edit lowers a quorum that is too high.
func waitAdvice(r rule, removable []string) string {
	advice := "start or repair these witnesses; signing then continues by itself"
	if len(removable) == 0 {
		return advice
	}
	command := []string{"reprosign policy edit"}
	for _, name := range removable {
		command = append(command, "--remove-witness", words.Shell(name))
	}
	advice += "; to go on without them, an admin runs `" + strings.Join(command, " ") + " --key ADMIN-KEY`"
	if remaining := len(r.set.Keys) - len(removable); remaining < r.set.Quorum {
		advice += ", and then replaces CI's secret and the users' trust files, which require " + words.Count(r.set.Quorum, "cosignature")
	}
	return advice
}

// examineWitnesses returns a finding for each witness of the last round. A witness without
// an address is reported as stopping the log if too few witnesses have an address to
// cosign, or to confirm the log's size at the next start. The caller holds s.mu.
func (s *Sequencer) examineWitnesses() []health.Finding {
	r := s.lastRule
	all := s.witnessesOf(r)
	withAddress := 0
	for _, w := range all {
		if w.url != "" {
			withAddress++
		}
	}
	needed := policy.WitnessesToStart(len(r.set.Keys), r.set.Quorum)
	findings := make([]health.Finding, len(all))
	for i, w := range all {
		findings[i] = w.finding()
		if w.url == "" && withAddress < needed {
			findings[i].Level = health.Stopped
			findings[i].Text += ", and the log requires " + words.Count(needed, "witness")
		}
	}
	return findings
}

func (w *witness) finding() health.Finding {
	w.mu.Lock()
	defer w.mu.Unlock()
	name := w.key.Name()
	f := health.Finding{Level: health.Problem, Topic: health.Witness, Name: name, Role: health.RoleWitness, Party: name}
	var c *contradiction
	switch {
	case w.url == "":
		f.Text, f.Advice = "witness "+name+" has no address", addressAdvice
	case errors.As(w.fault, &c):
		f.Text, f.Advice = "witness "+name+" "+c.why, "either the witness is wrong or the database is an old copy; ask its operator"
	case errors.Is(w.fault, errUnknownLog):
		f.Text, f.Advice = "witness "+name+" did not cosign: "+w.fault.Error(), unknownLogAdvice
	case errors.As(w.fault, new(*rateLimitError)):
		f.Text = "witness " + name + " " + w.fault.Error()
		f.Advice = "it is asked again then; if this repeats, raise `reprosign policy edit --checkpoint-interval`, or ask its operator for a higher limit"
	case w.fault != nil:
		f.Text, f.Advice = "witness "+name+" did not cosign: "+w.fault.Error(), "ask its operator to check it"
	default:
		f.Level, f.Text = health.OK, "witness "+name+" answers"
	}
	return f
}
