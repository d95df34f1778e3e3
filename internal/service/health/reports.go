package health

import (
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
)

const (
	// ReportPause is the time between two reports of a process.
	ReportPause = 5 * time.Second
	// SilentAfter is how long a process may go without a report before it counts as
	// missing. This is long enough for it to give up on an unresponsive bus server and
	// connect to another.
	SilentAfter = 25 * time.Second
)

// Instance distinguishes the processes that share a name in the policy. A restart does not
// change it.
type Instance struct {
	Host string `json:"host"` // not public
	ID   string `json:"id"`
}

// ThisInstance returns the instance of this process. listen is the address at which it
// serves health checks.
func ThisInstance(listen string) Instance {
	host, _ := os.Hostname() // findings also work without a host name
	return Instance{Host: host, ID: attest.SHA256([]byte(host + " " + listen)).Short()}
}

// Report is the latest health report of a process. Processes regularly send their findings
// (the results of their health checks) to the coordinator, which combines them.
type Report struct {
	Instance

	Role     Role
	Name     string // in the policy
	Findings []Finding
	// the time since the report was received
	Age time.Duration
}

// Silent reports whether the next report is long overdue.
func (r Report) Silent() bool { return r.Age >= SilentAfter }

// Reports are the last reports of an installation's processes.
type Reports struct {
	All []Report
	// Interrupted is true if reports could not be received recently, so that a missing
	// report is not the sender's fault.
	Interrupted bool
	// Unknown is true if the reports could not be read.
	Unknown bool
}

// Of returns the reports of the parties with the given role and names.
func (rs Reports) Of(role Role, names ...string) []Report {
	return slices.DeleteFunc(slices.Clone(rs.All), func(r Report) bool { return r.Role != role || !slices.Contains(names, r.Name) })
}

// Current is like [Reports.Of], but leaves out the reports of silent processes.
func (rs Reports) Current(role Role, names ...string) []Report {
	return slices.DeleteFunc(rs.Of(role, names...), Report.Silent)
}

// Replicated reports whether the parties with these names have more than one process in all.
func (rs Reports) Replicated(role Role, names []string) bool {
	return len(names) > 1 || len(rs.Of(role, names...)) > 1
}

// Excuse downgrades f, a finding about a missing report, to a [Note] if rs.Interrupted is
// set.
func (rs Reports) Excuse(f Finding) Finding {
	if rs.Interrupted && f.Level.AtLeast(Warning) {
		f.Level = Note
		f.Advice = "the coordinator may not have heard from them yet: it has just started, or bus or database had a fault"
	}
	return f
}

// OfReplicas returns findings about each process (replica) of the parties with the given
// role and names. While at least one process works, a fault that is attributed to another
// is a [Problem] at worst. Findings about the whole installation, and faults that all
// processes report, keep their level.
func (rs Reports) OfReplicas(role Role, names []string) []Finding {
	var findings []Finding
	current := rs.Current(role, names...)
	for _, name := range names {
		reports := rs.Of(role, name)
		// If the reports could not be read, a missing report says nothing about the party.
		if len(reports) == 0 && !rs.Unknown {
			findings = append(findings, rs.Excuse(Finding{
				Level: Warning, Topic: Topic(role), Name: name, Role: role, Party: name, Text: fmt.Sprintf("%s %s has never reported", role, name),
				Advice: "start it, or read its log if it runs; " + retireAdvice(role, name),
			}))
		}
		for _, r := range reports {
			// Several reports under one name come from processes that share this name.
			if p := newReplica(r, len(reports) > 1); r.Silent() {
				findings = append(findings, rs.Excuse(p.missing()))
			} else {
				findings = append(findings, p.findings(current)...)
			}
		}
	}
	// One working process is enough, so downgrade the role's Stopped findings to Problem.
	if ReplicaWorks(findings, role) {
		Tolerate(findings, role)
	}
	return findings
}

func retireAdvice(role Role, name string) string {
	return fmt.Sprintf("if it is retired, an admin runs `reprosign policy edit --remove-%s %s`", role, name)
}

// replica is a process's report, together with the texts that identify the process in
// findings.
type replica struct {
	Report

	label string // the name in public texts
	// party and detail are the values for [Finding].Party and [Finding].Detail, which are
	// private and may name the host.
	party  string
	detail string
	// retire is the advice for the case that the process has been retired.
	retire string
}

// newReplica returns the replica for r. If sharesName is true, other processes have the
// same name, so the process is identified by its instance ID and its host.
func newReplica(r Report, sharesName bool) replica {
	if !sharesName {
		return replica{Report: r, label: r.Name, party: r.Name, retire: retireAdvice(r.Role, r.Name)}
	}
	return replica{
		Report: r, label: r.Name + "/" + r.ID, party: r.Host, detail: "on " + r.Host,
		retire: "if it is retired, this finding goes away with the next policy, for example after `reprosign policy edit --renew`",
	}
}

// finding returns a finding about p whose text is its role and name, followed by predicate.
func (p replica) finding(level Level, predicate string) Finding {
	return Finding{
		Level: level, Topic: Topic(p.Role), Name: p.label, Role: p.Role, Party: p.party,
		Text: fmt.Sprintf("%s %s %s", p.Role, p.label, predicate), Detail: p.detail,
	}
}

// missing returns the finding that p has stopped reporting. Coordinators report through the
// database, and all others over the bus.
func (p replica) missing() Finding {
	peer := RoleBus
	if p.Role == RoleCoordinator {
		peer = RoleDatabase
	}
	f := p.finding(Problem, fmt.Sprintf("has been silent for %v: it is down, hangs, or cannot reach the %s", p.Age.Round(time.Second), peer))
	f.Advice = "run `reprosign doctor` on its machine; " + p.retire
	return f
}

// findings returns the findings that the process has reported. It leaves out those about
// the validity of the policy and of rebuilder keys, and those about the process's own
// readiness. Unless a remaining finding is [Stopped], it appends a summary that says
// whether the process works or is not ready. current are the current reports of all
// processes with p's role.
func (p replica) findings(current []Report) []Finding {
	var findings []Finding
	summary := p.finding(OK, "works")
	for _, f := range p.Findings {
		// A fault that all processes report, such as a locked HSM, is not attributed to any
		// one of them.
		isReportedByAll := len(current) > 1 && !slices.ContainsFunc(current, func(r Report) bool { return !slices.Contains(r.Findings, f) })
		switch {
		case f.FromPolicy(): // the coordinator reports these itself, and learns of a new policy first
			continue
		case f.Topic == Process: // it may be waiting for the coordinator
			summary = p.finding(Note, "is not ready: "+f.Text)
			continue
		// Name the reporting process in its alarms and in its own faults.
		case f.Topic == Alarm, f.isOwnFault() && !isReportedByAll:
			f.Name = p.label + "/" + f.Name
			f.Text = p.finding(f.Level, "reports: "+f.Text).Text
			f.Detail = p.detail
			if f.isOwnFault() {
				f = f.About(p.Role, p.party)
			}
		}
		findings = append(findings, f)
	}
	if Worst(findings) != Stopped {
		findings = append(findings, summary)
	}
	return findings
}
