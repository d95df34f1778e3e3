package setup

import (
	"bytes"
	"context"
	"fmt"

	"github.com/pelletier/go-toml/v2"
)

// busPatience is how long commands wait for the bus, which in a small installation starts again
// when the parties change.
const busPatience = "30s"

// table is a table of a settings file.
type table map[string]any

// part is a process with its settings.
type part struct {
	name     string // in the log
	program  string
	file     string // of its settings
	example  string // that explains them
	health   string // address of its health checks
	settings table
}

// encode writes the settings file.
func (p part) encode(context.Context) ([]byte, error) {
	var out bytes.Buffer
	fmt.Fprintf(&out, "# Settings of %s, written by reprosign. You may edit them.\n", p.program)
	fmt.Fprintf(&out, "# The example %s explains these and all others.\n\n", p.example)
	err := toml.NewEncoder(&out).Encode(p.settings)
	return out.Bytes(), err
}

// parts are the processes that have settings.
func (in Installation) parts() []part {
	return []part{in.coordinator(), in.signer(), in.dashboard(), in.rebuilder()}
}

func (in Installation) coordinator() part {
	bus := table{"seed": in.secret(coordinatorName, seedFile, "nats"), "listen": in.at(in.Ports.Bus)}
	if !in.Local() {
		bus["certificate"], bus["ca"] = in.secret(coordinatorName, "bus.pem", "bus"), in.busCertificate()
	}
	health := in.own(in.Ports.Coordinator)
	return part{
		name: coordinatorName, program: "reprosign-coordinator", file: in.Public("coordinator.toml"), example: "coordinator.toml", health: health,
		settings: table{
			"name": coordinatorName, "policy": in.PolicyFile(), "state": in.state(coordinatorName), "listen": health,
			"opening_key": in.secret(coordinatorName, "opening.pem", "opening"),
			"log_key":     in.secret(coordinatorName, "log.pem", "log"),
			"public_url":  in.PagesURL(),
			"nats":        bus,
		},
	}
}

func (in Installation) signer() part {
	health := in.own(in.Ports.Signer)
	var certificates []HeldCertificate
	for _, k := range in.Keys() {
		certificates = append(certificates, HeldCertificate{File: in.certificateOf(k.ID), Key: in.keyID(k)})
	}
	device := table{"url": in.HSMURL(), "trust": in.HSMTrust, "user": in.HSMUser(), "passphrase": in.secret(signerName, "passphrase", "passphrase")}
	if in.Kind() != NetHSM {
		device = in.deviceTable()
	}
	return part{
		name: signerName, program: "reprosign-signer", file: in.Public(SignerFile), example: "signer.toml", health: health,
		settings: table{
			"name": signerName, "policy": in.PolicyFile(), "state": in.state(signerName), "listen": health,
			"key":             in.secret(signerName, "statement.pem", "statement"),
			"nats":            table{"url": in.BusURL(), "seed": in.secret(signerName, seedFile, "nats"), "ca": in.busCertificate()},
			string(in.Kind()): device,
			"certificate":     certificates,
		},
	}
}

// Signer returns what the settings of the installation's signer will say about its NetHSM, without the keys.
func (in Installation) Signer() *Signer {
	s := &Signer{State: in.SignerState(), file: in.Public(SignerFile)}
	s.NetHSM.URL, s.NetHSM.Trust, s.NetHSM.User, s.NetHSM.Passphrase = in.HSMURL(), in.HSMTrust, in.HSMUser(), in.HSMOperator()
	return s
}

func (in Installation) dashboard() part {
	health := in.own(in.Ports.Pages)
	return part{
		name: dashboardName, program: "reprosign-dashboard", file: in.Public("dashboard.toml"), example: "dashboard.toml", health: health,
		settings: table{
			"listen": in.at(in.Ports.Dashboard), "metrics": health,
			"database": in.dashboardDatabase(),
		},
	}
}

func (in Installation) rebuilder() part {
	a := agent{Place: in.Place, Tools: in.Tools, name: in.Operator(), health: in.own(in.Ports.Rebuilder), bus: in.BusURL(), ca: in.busCertificate()}
	p := a.part()
	p.settings["sources"] = table{"file_roots": []string{in.sampleDir()}}
	return p
}

// publisher is the settings of the person who submits packages.
func (in Installation) publisher() part {
	return part{
		program: "reprosign", example: "cli.toml",
		settings: table{
			"name": publisherName, "key": in.Private(publisherName, "publisher.pem"), "trust": in.PolicyFile(),
			"nats": table{"url": in.BusURL(), "seed": in.Private(publisherName, seedFile), "ca": in.busCertificate(), "patience": busPatience},
		},
	}
}
