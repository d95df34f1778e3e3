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
	// SilentAfter is how long a process may send no report until it counts as missing. In this
	// time it can give up a silent server of the bus, and connect to another.
	SilentAfter = 25 * time.Second
)

// Instance tells apart the processes that share a name in the policy. A restart does not change it.
type Instance struct {
	Host string `json:"host"` // not public
	ID   string `json:"id"`
}

// ThisInstance returns the instance of this process, which serves health checks at an address.
func ThisInstance(listen string) Instance {
	host, _ := os.Hostname() // findings do without it
	return Instance{Host: host, ID: attest.SHA256([]byte(host + " " + listen)).Short()}
}

// Report is what a process said of itself last.
type Report struct {
	Instance

	Role     Role
	Name     string // in the policy
	Findings []Finding
	Age      time.Duration
}

// Silent reports whether the next report is long overdue.
func (r Report) Silent() bool { return r.Age >= SilentAfter }

// Reports are the last reports of an installation's processes.
type Reports struct {
	All []Report
	// Interrupted says that reports could not arrive a short time ago, so silence is nobody's fault.
	Interrupted bool
	// Unknown says that they could not be read.
	Unknown bool
}

// Of returns the reports of some parties.
func (rs Reports) Of(role Role, names ...string) []Report {
	return slices.DeleteFunc(slices.Clone(rs.All), func(r Report) bool { return r.Role != role || !slices.Contains(names, r.Name) })
}

// Current returns those reports of some parties that are not overdue.
func (rs Reports) Current(role Role, names ...string) []Report {
	return slices.DeleteFunc(rs.Of(role, names...), Report.Silent)
}

// Replicated reports whether the parties with these names have more than one process in all.
func (rs Reports) Replicated(role Role, names []string) bool {
	return len(names) > 1 || len(rs.Of(role, names...)) > 1
}

// Excuse turns a finding about somebody's silence into a note, if that may be the fault of others.
func (rs Reports) Excuse(f Finding) Finding {
	if rs.Interrupted && f.Level.AtLeast(Warning) {
		f.Level = Note
		f.Advice = "the coordinator may not have heard from them yet: it has just started, or bus or database had a fault"
	}
	return f
}

// OfReplicas reports on each process of the parties that the policy names for a role. A fault of
// one stops nothing while another works.
func (rs Reports) OfReplicas(role Role, names []string) []Finding {
	var findings []Finding
	current := rs.Current(role, names...)
	for _, name := range names {
		reports := rs.Of(role, name)
		if len(reports) == 0 && !rs.Unknown {
			findings = append(findings, rs.Excuse(Finding{
				Level: Warning, Topic: Topic(role), Name: name, Role: role, Party: name, Text: fmt.Sprintf("%s %s has never reported", role, name),
				Advice: "start it, or upgrade it if it runs; " + retireAdvice(role, name),
			}))
		}
		for _, r := range reports {
			if p := newReplica(r, len(reports) > 1); r.Silent() {
				findings = append(findings, rs.Excuse(p.missing()))
			} else {
				findings = append(findings, p.findings(current)...)
			}
		}
	}
	if ReplicaWorks(findings, role) {
		Tolerate(findings, role)
	}
	return findings
}

func retireAdvice(role Role, name string) string {
	return fmt.Sprintf("if it is retired, an admin runs `reprosign policy edit --remove-%s %s`", role, name)
}

// replica is a process as findings name it.
type replica struct {
	Report

	label  string // public
	party  string
	detail string
	retire string
}

// newReplica names a process by its host if it shares its name with others.
func newReplica(r Report, shares bool) replica {
	if !shares {
		return replica{Report: r, label: r.Name, party: r.Name, retire: retireAdvice(r.Role, r.Name)}
	}
	return replica{
		Report: r, label: r.Name + "/" + r.ID, party: r.Host, detail: "on " + r.Host,
		retire: "if it is retired, this finding goes away with the next policy, for example after `reprosign policy edit --renew`",
	}
}

func (p replica) finding(level Level, predicate string) Finding {
	return Finding{
		Level: level, Topic: Topic(p.Role), Name: p.label, Role: p.Role, Party: p.party,
		Text: fmt.Sprintf("%s %s %s", p.Role, p.label, predicate), Detail: p.detail,
	}
}

func (p replica) missing() Finding {
	peer := RoleBus
	if p.Role == RoleCoordinator {
		peer = RoleDatabase
	}
	f := p.finding(Problem, fmt.Sprintf("has been silent for %v: it is down, hangs, or cannot reach the %s", p.Age.Round(time.Second), peer))
	f.Advice = "run `reprosign doctor` on its machine; " + p.retire
	return f
}

// findings returns what the process has reported. current are the reports of all of its role.
func (p replica) findings(current []Report) []Finding {
	var findings []Finding
	summary := p.finding(OK, "works")
	for _, f := range p.Findings {
		// What all of them see, such as a locked HSM, is not the fault of one.
		common := len(current) > 1 && !slices.ContainsFunc(current, func(r Report) bool { return !slices.Contains(r.Findings, f) })
		switch {
		case f.FromPolicy(): // the coordinator has a new policy first
			continue
		case f.Topic == Process: // it may wait for the coordinator
			summary = p.finding(Note, "is not ready: "+f.Text)
			continue
		case f.Topic == Alarm, f.isOwnFault() && !common:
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
