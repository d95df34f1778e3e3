package setup

import (
	"bytes"
	"context"
	"fmt"

	"github.com/pelletier/go-toml/v2"
)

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
func (h House) parts() []part {
	return []part{h.coordinator(), h.signer(), h.dashboard(), h.rebuilder()}
}

func (h House) coordinator() part {
	bus := table{"seed": h.secret(coordinatorName, seedFile, "nats"), "listen": h.at(h.Ports.Bus)}
	if !h.Local() {
		bus["certificate"], bus["ca"] = h.secret(coordinatorName, "bus.pem", "bus"), h.busCertificate()
	}
	health := h.own(h.Ports.Coordinator)
	return part{
		name: coordinatorName, program: "reprosign-coordinator", file: h.Public("coordinator.toml"), example: "coordinator.toml", health: health,
		settings: table{
			"name": coordinatorName, "policy": h.PolicyFile(), "state": h.state(coordinatorName), "listen": health,
			"opening_key": h.secret(coordinatorName, "opening.pem", "opening"),
			"log_key":     h.secret(coordinatorName, "log.pem", "log"),
			"public_url":  h.PagesURL(),
			"nats":        bus,
		},
	}
}

func (h House) signer() part {
	health := h.own(h.Ports.Signer)
	var certificates []heldCertificate
	for _, k := range h.Keys() {
		certificates = append(certificates, heldCertificate{File: h.CertificateOf(k.ID), Key: k.ID})
	}
	return part{
		name: signerName, program: "reprosign-signer", file: h.Public(SignerFile), example: "signer.toml", health: health,
		settings: table{
			"name": signerName, "policy": h.PolicyFile(), "state": h.state(signerName), "listen": health,
			"key":  h.secret(signerName, "statement.pem", "statement"),
			"nats": table{"url": h.BusURL(), "seed": h.secret(signerName, seedFile, "nats"), "ca": h.busCertificate()},
			"nethsm": table{
				"url": h.HSMURL(), "trust": h.HSMTrust, "user": h.HSMUser(), "passphrase": h.secret(signerName, "passphrase", "passphrase"),
			},
			"certificate": certificates,
		},
	}
}

func (h House) dashboard() part {
	health := h.own(h.Ports.Pages)
	return part{
		name: dashboardName, program: "reprosign-dashboard", file: h.Public("dashboard.toml"), example: "dashboard.toml", health: health,
		settings: table{
			"listen": h.at(h.Ports.Dashboard), "metrics": health,
			"database": table{"dsn_file": h.state(coordinatorName, "dashboard.dsn")},
		},
	}
}

func (h House) rebuilder() part {
	a := agent{Place: h.Place, Tools: h.Tools, name: h.Operator(), health: h.own(h.Ports.Rebuilder), bus: h.BusURL(), ca: h.busCertificate()}
	p := a.part()
	p.settings["sources"] = table{"file_roots": []string{h.sampleDir()}}
	return p
}

// publisher is the settings of the person who submits packages.
func (h House) publisher() part {
	return part{
		program: "reprosign", example: "cli.toml",
		settings: table{
			"name": publisherName, "key": h.Private(publisherName, "publisher.pem"), "trust": h.PolicyFile(),
			// The bus of a small installation starts again with each policy.
			"nats": table{"url": h.BusURL(), "seed": h.Private(publisherName, seedFile), "ca": h.busCertificate(), "patience": "30s"},
		},
	}
}
