package setup

import (
	"context"
	"io/fs"
	"os"

	"github.com/reprosign/reprosign/attest"
)

// The processes and parties, by the names that are in the policy and in paths.
const (
	hsmName         = "softhsm"
	coordinatorName = "coordinator"
	signerName      = "signer"
	dashboardName   = "dashboard"
	rebuilderName   = "rebuilder"
	publisherName   = "publisher"

	seedFile = "nats.seed"
)

// House is an installation with all processes on one machine, by one operator.
type House struct {
	Place
	Answers
	Tools

	// Certify has the HSM make or import a signing key, and returns its OpenPGP certificate.
	Certify func(ctx context.Context, k SigningKey) ([]byte, error)
}

// AdminKey returns the file with the key that signs policies.
func (h House) AdminKey() string { return h.Private("admin", h.Operator()+".pem") }

// PolicyFile returns the file with the signed policy.
func (h House) PolicyFile() string { return h.Public("policy.json") }

// PublisherSettings returns the settings of the command reprosign.
func (h House) PublisherSettings() string { return h.Public("config.toml") }

// InvitationFile returns the file that other operators join with.
func (h House) InvitationFile() string { return h.Public("invitation.json") }

// HSMAdmin returns the file with the passphrase of the software HSM's administrator.
func (h House) HSMAdmin() string { return h.Private("hsm", "admin") }

// HSMNamespaceAdmin returns the file with the passphrase of the one who manages the signing keys.
func (h House) HSMNamespaceAdmin() string { return h.Private("hsm", "namespace-admin") }

// HSMOperator returns the file with the passphrase that the signer uses.
func (h House) HSMOperator() string { return h.Private(signerName, "passphrase") }

// HSMState returns the file in which the software HSM keeps its keys.
func (h House) HSMState() string { return h.state(hsmName, "keys.json") }

// DatabaseDir returns the directory of the coordinator's own PostgreSQL.
func (h House) DatabaseDir() string { return h.state(coordinatorName, "postgresql") }

func (h House) busKey() string { return h.Private(coordinatorName, "bus.pem") }

// busCertificate is empty if no other machine can reach the bus, which then has no TLS.
func (h House) busCertificate() string {
	if h.Local() {
		return ""
	}
	return h.Public("bus.pem")
}

// Plan returns what belongs to the installation.
func (h House) Plan() Plan {
	var files []File
	add := func(path, what string, mode fs.FileMode, make func(context.Context) ([]byte, error)) {
		files = append(files, File{path, what, mode, make})
	}
	// The answers come first, so that an interrupted installation goes on with them.
	add(h.Public(AnswersFile), "your answers", public, func(context.Context) ([]byte, error) { return h.Encode() })

	add(h.AdminKey(), "your key as admin, which signs policies", private, newKey(attest.Ed25519))
	add(h.Private(publisherName, "publisher.pem"), "your key as publisher, which signs requests", private, newKey(attest.Ed25519))
	add(h.Private(coordinatorName, "opening.pem"), "key of the coordinator", private, newKey(attest.ECDSAP256))
	add(h.Private(coordinatorName, "log.pem"), "key of the log", private, newKey(attest.Ed25519))
	add(h.Private(signerName, "statement.pem"), "key of the signer", private, newKey(attest.ECDSAP256))
	add(h.Private(rebuilderName, "attestation.pem"), "key of the rebuilder", private, newKey(attest.Ed25519))
	for _, name := range []string{coordinatorName, signerName, rebuilderName, publisherName} {
		add(h.Private(name, seedFile), "key of the "+name+" for the bus", private, newSeed)
	}
	if !h.Local() {
		add(h.busKey(), "TLS key of the bus", private, func(context.Context) ([]byte, error) { return NewBusKey(h.Address) })
		add(h.busCertificate(), "TLS certificate of the bus", public, func(context.Context) ([]byte, error) {
			data, err := os.ReadFile(h.busKey())
			if err != nil {
				return nil, err
			}
			return BusCertificate(data)
		})
	}

	if h.HSM == SoftwareHSM {
		add(h.HSMAdmin(), "passphrase of the HSM's administrator", private, newPassphrase)
	}
	add(h.HSMNamespaceAdmin(), "passphrase of the one who manages the signing keys in the HSM", private, newPassphrase)
	add(h.HSMOperator(), "passphrase of the signer in the HSM", private, newPassphrase)
	for _, k := range h.Keys() {
		what := "OpenPGP certificate, for everybody who verifies packages"
		if k != h.FilesKey() {
			what = "OpenPGP certificate, for the clients of the repository"
		}
		add(h.CertificateOf(k.ID), what, public, func(ctx context.Context) ([]byte, error) { return h.Certify(ctx, k) })
	}

	add(h.PolicyFile(), "policy, signed by you: who may do what", public, h.policy)
	add(h.InvitationFile(), "invitation for other operators", public, h.invitation)
	parts := h.parts()
	for _, p := range parts {
		add(p.file, "settings of "+p.program, public, p.encode)
	}
	files = append(files, h.sample()...)
	if h.System() {
		files = append(files, h.units()...)
	} else {
		add(h.Public(ProcessesFile), "what reprosign run starts", public, func(context.Context) ([]byte, error) { return encodeProcesses(h.processes(parts)) })
	}
	add(h.PublisherSettings(), "your settings of the command reprosign", public, h.publisher().encode)
	return Plan{Directories: h.directories(), Files: files, Services: h.services()}
}

func (h House) directories() []Directory {
	list := []Directory{
		{h.Public(""), publicDir}, {h.Public("certificates"), publicDir}, {h.sampleDir(), publicDir}, {h.Public("private"), privateDir},
	}
	for _, name := range []string{"admin", "hsm", publisherName, coordinatorName, signerName, rebuilderName} {
		list = append(list, Directory{h.Private(name, ""), privateDir})
	}
	if h.System() { // systemd makes the others
		list = append(list, h.unitDirectories()...)
	} else {
		list = append(list, Directory{h.state(""), passableDir}, Directory{h.state(coordinatorName), passableDir}, Directory{h.state(signerName), privateDir})
	}
	if h.HSM == SoftwareHSM {
		list = append(list, Directory{h.state(hsmName), privateDir})
	}
	return append(list, h.agentDirectories()...)
}

// services lists the processes in the order of their start.
func (h House) services() []Service {
	var list []Service
	if h.HSM == SoftwareHSM {
		list = append(list, Service{hsmName, softHSMUnit, []string{h.own(h.Ports.HSM)}})
	}
	return append(list,
		Service{coordinatorName, "reprosign-coordinator.service", []string{h.at(h.Ports.Bus), h.own(h.Ports.Coordinator)}},
		Service{signerName, "reprosign-signer.service", []string{h.own(h.Ports.Signer)}},
		Service{dashboardName, "reprosign-dashboard.service", []string{h.at(h.Ports.Dashboard), h.own(h.Ports.Pages)}},
		Service{rebuilderName, "reprosign-rebuilder@1.service", []string{h.own(h.Ports.Rebuilder)}},
	)
}
