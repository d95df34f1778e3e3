package coordinator

import (
	"context"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/service/health"
)

// signerGrace is how long the coordinator stays ready while no signer replies. The delay
// allows for restarts of the signer, and for scripts that start the signer only when the
// coordinator is ready.
const signerGrace = time.Minute

// namesOf returns the names of the monitors, coordinators or signers in p, depending on
// role. It returns nil for other roles.
func namesOf(p *policy.Policy, role health.Role) (names []string) {
	if role == health.RoleMonitor {
		for _, m := range p.Monitors {
			names = append(names, m.Name)
		}
	}
	parties := map[health.Role][]policy.Party{health.RoleCoordinator: p.Coordinators, health.RoleSigner: p.Signers}
	for _, party := range parties[role] {
		names = append(names, party.Key.Name())
	}
	return names
}

// readReports returns the health reports that other processes store periodically. If the
// database fails, the result is marked as Unknown; that failure has its own finding. The
// result is marked as Interrupted if a recent outage may explain a missing report.
func (e *Examiner) readReports(ctx context.Context) health.Reports {
	ctx, cancel := context.WithTimeout(ctx, health.ProbeTimeout)
	defer cancel()
	all, err := e.config.Store.Reports(ctx)
	// After a long gap since the last call, this process was probably suspended, and other
	// parties' reports may not have been stored meanwhile.
	suspended := time.Since(e.lastReportsRead) > health.SilentAfter-health.ReportPause
	if err != nil || suspended {
		e.servers.markInterrupted()
	}
	e.lastReportsRead = time.Now()
	return health.Reports{All: all, Interrupted: e.servers.wereInterrupted(), Unknown: err != nil}
}

// examineParties reports on monitors, coordinators and signers.
func (e *Examiner) examineParties(ctx context.Context, reports health.Reports) []health.Finding {
	p := &e.config.Trust.Newest().Policy
	findings := reports.OfReplicas(health.RoleMonitor, namesOf(p, health.RoleMonitor))
	if names := namesOf(p, health.RoleCoordinator); reports.Replicated(health.RoleCoordinator, names) {
		findings = append(findings, reports.OfReplicas(health.RoleCoordinator, names)...)
	}
	return append(findings, e.examineSigners(ctx, reports, namesOf(p, health.RoleSigner))...)
}

// examineSigners returns the findings about the signers in names. If there is one signer
// process, it queries that process directly. If there are several, it uses their stored
// reports, and queries only if none of these is current.
func (e *Examiner) examineSigners(ctx context.Context, reports health.Reports, names []string) []health.Finding {
	switch {
	case len(names) == 0:
		return []health.Finding{{
			Level: e.noSignerLevel(), Topic: health.Signer, Text: "the policy has no signer yet",
			Advice: "take invitations/signer.json to the signer's machine, and run `reprosign join signer.json --role signer --name NAME --user-id TEXT --hsm URL` there; " +
				"an admin adds its request with `reprosign policy edit --add FILE`",
		}}
	case !reports.Replicated(health.RoleSigner, names): // a direct reply is newer than the stored report
		findings, answered := e.querySigner(ctx)
		// After a recent outage, the silence may not be the signer's fault, so do not blame
		// it by name.
		if !answered && reports.Interrupted {
			return findings
		}
		return health.Attribute(findings, health.RoleSigner, names[0])
	case reports.Unknown: // without the database, a signer would only report that it cannot read the log
		return nil
	case len(reports.Current(health.RoleSigner, names...)) == 0: // the reports may not have arrived yet
		findings, _ := e.querySigner(ctx)
		return slices.Concat(findings, reports.OfReplicas(health.RoleSigner, names))
	}
	// There are several signer processes, and a current report counts as a reply.
	e.recordSignerReply()
	return reports.OfReplicas(health.RoleSigner, names)
}

// noSignerLevel returns the severity of having no signer, which rises after signerGrace.
func (e *Examiner) noSignerLevel() health.Level {
	if time.Since(e.lastSignerReply) > signerGrace {
		return health.Stopped
	}
	return health.Problem
}

// awaitsFirstReply reports whether the coordinator has just started and no signer has
// replied yet. If the coordinator runs the bus, a signer can connect only after it has
// started, so the first requests normally go unanswered.
func (e *Examiner) awaitsFirstReply() bool {
	return !e.signerSeen && time.Since(e.lastSignerReply) < health.SilentAfter
}

func (e *Examiner) recordSignerReply() {
	e.signerSeen = true
	e.lastSignerReply = time.Now()
}

// querySigner requests the health findings of whichever signer replies. If none replies,
// answered is false, and findings has the expiry warnings from the last reply and, if the
// bus is connected, a finding about the missing signer.
func (e *Examiner) querySigner(ctx context.Context) (findings []health.Finding, answered bool) {
	h, err := e.config.Bus.SignerHealth(ctx)
	if err != nil {
		// Keep the expiry warnings, because certificates expire whether or not their signer
		// replies.
		findings = slices.DeleteFunc(slices.Clone(e.signerFindings), func(f health.Finding) bool { return f.Ends.IsZero() })
		if !e.config.Bus.Connected() {
			return findings, false // the request never reached the signer
		}
		if e.awaitsFirstReply() {
			return append(findings, health.Finding{
				Level: health.Note, Topic: health.Signer, Text: "the coordinator has just started, and waits for a signer to connect",
			}), false
		}
		return append(findings, health.Finding{
			Level: e.noSignerLevel(), Topic: health.Signer, Text: "no signer answers", Detail: err.Error(),
			Advice: "start the signer; if it runs, `reprosign doctor` on its machine says what it waits for",
		}), false
	}
	e.compareCheckpoint(ctx, "the signer", h.Checkpoint)
	e.recordSignerReply()
	// Drop the signer's findings about the policy. The coordinator gets a new policy first,
	// and checks it itself.
	e.signerFindings = slices.DeleteFunc(h.Findings, health.Finding.FromPolicy)
	return e.signerFindings, true
}
