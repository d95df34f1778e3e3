package health

import "slices"

// Role is the kind of party that a [Finding], the result of a health check, is about.
type Role string

// The roles.
const (
	RoleBus         Role = "bus"
	RoleDatabase    Role = "database"
	RoleCoordinator Role = "coordinator"
	RoleSigner      Role = "signer"
	RoleRebuilder   Role = "rebuilder"
	RoleWitness     Role = "witness"
	RoleMonitor     Role = "monitor"
)

// About returns a copy of f with Role and Party set.
func (f Finding) About(role Role, party string) Finding {
	f.Role = role
	f.Party = party
	return f
}

// isOwnFault reports whether f describes a fault of the process that reported it. That
// excludes the topics about the whole installation (the policy, the log and alarms), and
// Process, which may mean a wait for other processes.
func (f Finding) isOwnFault() bool {
	return f.Level.AtLeast(Warning) && !f.FromPolicy() && !slices.Contains([]Topic{Process, Log, Alarm}, f.Topic)
}

// Attribute returns a copy of findings, which a process reported about itself, with Role
// and Party set on the findings that are its own fault.
func Attribute(findings []Finding, role Role, party string) []Finding {
	findings = slices.Clone(findings)
	for i, f := range findings {
		if f.isOwnFault() {
			findings[i] = f.About(role, party)
		} else if f.Topic == Process { // not ready: name the role but no party, because another party may be the cause
			findings[i].Role = role
		}
	}
	return findings
}

// ReplicaWorks reports whether findings show at least one working process (replica) with
// the given role. findings must come from [Reports.OfReplicas], which gives a working
// process an [OK] finding with its role as the topic and its own name as the name.
func ReplicaWorks(findings []Finding, role Role) bool {
	return slices.ContainsFunc(findings, func(f Finding) bool { return f.Topic == Topic(role) && f.Name != "" && f.Level == OK })
}

// Tolerate downgrades the [Stopped] findings about role to [Problem], in place. Call it if
// another process with that role is doing the work.
func Tolerate(findings []Finding, role Role) {
	for i, f := range findings {
		if f.Role == role && f.Level == Stopped {
			findings[i].Level = Problem
		}
	}
}
