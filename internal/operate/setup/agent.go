package setup

import "path/filepath"

// agent is a rebuilder's process.
type agent struct {
	Place
	Tools

	name    string // of the rebuilder
	health  string
	bus, ca string
}

// agentState returns a directory of the agent.
func (p Place) agentState(name string) string {
	if p.System() { // the unit's instance is 1
		return p.state(rebuilderName, "1", name)
	}
	return p.state(rebuilderName, name)
}

// agentDirectories are those that nobody else makes; systemd makes them for a unit.
func (p Place) agentDirectories() []Directory {
	if p.System() {
		return nil
	}
	return []Directory{{p.state(rebuilderName), passableDir}, {p.agentState("work"), passableDir}, {p.agentState("cache"), passableDir}}
}

func (p Place) agentSettings() string {
	if p.System() {
		return p.Public("rebuilder-1.toml")
	}
	return p.Public("rebuilder.toml")
}

func (a agent) part() part {
	return part{
		name: rebuilderName, program: "reprosign-rebuilder", file: a.agentSettings(), example: "rebuilder.toml", health: a.health,
		settings: table{
			"name": a.name, "policy": a.Public(policyFile), "listen": a.health,
			"key":   a.secret(rebuilderName, "attestation.pem", "attestation"),
			"spool": a.agentState("spool"),
			"nats":  table{"url": a.bus, "seed": a.secret(rebuilderName, seedFile, "nats"), "ca": a.ca},
			"sandbox": table{
				"work_dir": a.agentState("work"), "secrets": []string{a.Public("private")},
			},
			"packages": table{"dir": filepath.Join(a.agentState("cache"), "packages")},
			"debian":   table{"enabled": true},
			"golang":   table{"go": a.Go},
		},
	}
}
