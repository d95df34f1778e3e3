package health

import "slices"

// Role is the kind of party that a finding is about.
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

// About returns the finding as one about a party.
func (f Finding) About(role Role, party string) Finding {
	f.Role = role
	f.Party = party
	return f
}

// isOwnFault reports whether a finding of a process is about a fault of that process, and not
// about the installation or a wait for others.
func (f Finding) isOwnFault() bool {
	return f.Level.AtLeast(Warning) && !f.FromPolicy() && !slices.Contains([]Topic{Process, Log, Alarm}, f.Topic)
}

// Attribute returns a copy of what a process says of itself, in which its own faults name it.
func Attribute(findings []Finding, role Role, party string) []Finding {
	findings = slices.Clone(findings)
	for i, f := range findings {
		if f.isOwnFault() {
			findings[i] = f.About(role, party)
		} else if f.Topic == Process { // it holds up only this process, whoever is at fault
			findings[i].Role = role
		}
	}
	return findings
}

// ReplicaWorks reports whether [Reports.OfReplicas] has found a process of a role that works.
func ReplicaWorks(findings []Finding, role Role) bool {
	return slices.ContainsFunc(findings, func(f Finding) bool { return f.Topic == Topic(role) && f.Name != "" && f.Level == OK })
}

// Tolerate turns what stops one process of a role into a [Problem], because another does its work.
func Tolerate(findings []Finding, role Role) {
	for i, f := range findings {
		if f.Role == role && f.Level == Stopped {
			findings[i].Level = Problem
		}
	}
}
