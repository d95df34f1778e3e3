package setup

import (
	"context"
	"io/fs"
	"os"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/config"
)

// The processes and parties, by the names that are in the policy and in paths.
const (
	hsmName         = "softhsm"
	coordinatorName = "coordinator"
	signerName      = "signer"
	dashboardName   = "dashboard"
	rebuilderName   = "rebuilder"
	publisherName   = "publisher"
)

// Names of files.
const (
	seedFile        = "nats.seed"
	policyFile      = "policy.json"
	requestFile     = "request.txt"
	commandSettings = "config.toml"
)

// Installation is a machine with a coordinator, as reprosign init sets it up. Its [Place]
// says where its files are, and its [Answers], the user's choices, determine which other
// processes it has.
type Installation struct {
	Place
	Answers
	Tools

	// Sealed is true if the passphrases of the NetHSM's administrators are encrypted with a
	// key that is split among several people.
	Sealed bool
	// Certify creates or imports a signing key in the HSM, and returns its OpenPGP
	// certificate.
	Certify func(ctx context.Context, k SigningKey) ([]byte, error)

	// tagKeys are the keys that must sign Git tags. They go into the first policy.
	tagKeys []policyedit.TagKeyFile

	// These are set while init works with a device other than the NetHSM.
	device Device
	pin    func() ([]byte, error)

	// These are set while the files for separate servers are created.
	access databaseAccess
	busCA  []byte
}

// AdminKey returns the file with the key that signs policies.
func (in Installation) AdminKey() string { return in.Private("admin", in.Operator()+".pem") }

// PolicyFile returns the file with the signed policy.
func (in Installation) PolicyFile() string { return in.Public(policyFile) }

// IsAsCreated reports whether [Installation.PolicyFile] still has the first policy. It also
// returns true if that file cannot be read.
func (in Installation) IsAsCreated() bool {
	pinned, err := config.LoadPolicy(in.PolicyFile())
	return err != nil || pinned.Newest().Serial == 1
}

// PublisherSettings returns the path of the settings file of the command reprosign.
func (in Installation) PublisherSettings() string { return in.Public(commandSettings) }

// InvitationFile returns the file that other operators join with.
func (in Installation) InvitationFile() string { return in.InvitationFor(rebuilderName) }

// HSMState returns the file in which the software HSM keeps its keys.
func (p Place) HSMState() string { return p.state(hsmName, "keys.json") }

func (in Installation) busKey() string { return in.Private(coordinatorName, "bus.pem") }

// busCertificate returns the file with the certificate by which clients verify the bus, or
// "" if the bus has no TLS.
func (in Installation) busCertificate() string {
	if !in.busTLS() {
		return ""
	}
	return in.Public("bus.pem")
}

// Plan returns the directories, files and services of the installation.
func (in Installation) Plan() Plan {
	var files []File
	add := func(path, what string, mode fs.FileMode, generate func(context.Context) ([]byte, error)) {
		files = append(files, File{path, what, mode, generate})
	}
	// The answers come first, so that an interrupted run resumes with them.
	add(in.Public(AnswersFile), "your answers", public, func(context.Context) ([]byte, error) { return in.Encode() })

	add(in.AdminKey(), "your admin key, which signs policies", private, newKey(attest.Ed25519))
	add(in.Private(publisherName, "publisher.pem"), "your publisher key, which signs requests", private, newKey(attest.Ed25519))
	add(in.Private(publisherName, seedFile), "key of the publisher for the bus", private, newSeed)
	files = slices.Concat(files, in.coordinatorKeys(newKey(attest.Ed25519)), in.busFiles(), in.databaseFiles())

	if in.HasRebuilder() {
		add(in.Private(rebuilderName, "attestation.pem"), "key of the rebuilder", private, newKey(attest.Ed25519))
		add(in.Private(rebuilderName, seedFile), "key of the rebuilder for the bus", private, newSeed)
	}
	if in.HasSigner() {
		files = slices.Concat(files, in.signerKeys(), in.deviceFiles())
	}

	add(in.PolicyFile(), "policy, signed by you: who may do what", public, in.policy)
	files = append(files, in.invitations()...)
	// A part is one program with its settings file.
	parts := in.parts()
	for n, p := range parts {
		// Call parts again when the file is created, because the ids of keys may depend on
		// their certificates.
		add(p.file, "settings of "+p.program, public, func(ctx context.Context) ([]byte, error) { return in.parts()[n].encode(ctx) })
	}
	files = append(files, in.sample()...)
	if in.System() {
		files = append(files, in.units()...)
	} else {
		add(in.Public(ProcessesFile), "processes that reprosign run starts", public, func(context.Context) ([]byte, error) { return encodeProcesses(in.processes(parts)) })
	}
	// This file comes last, so it marks the installation as complete.
	add(in.PublisherSettings(), "your configuration for the reprosign command", public, in.publisher().encode)
	return Plan{Directories: in.directories(), Files: files, Services: in.services()}
}

func (p Place) coordinatorKeys(logKey func(context.Context) ([]byte, error)) []File {
	return []File{
		{p.Private(coordinatorName, "opening.pem"), "key of the coordinator", private, newKey(attest.ECDSAP256)},
		{p.Private(coordinatorName, "log.pem"), "key of the log", private, logKey},
		{p.Private(coordinatorName, seedFile), "key of the coordinator for the bus", private, newSeed},
	}
}

// busFiles returns the TLS files of the bus, if it uses TLS: its key and certificate if the
// coordinator runs the bus, and otherwise the certificate of its authority.
func (in Installation) busFiles() []File {
	switch {
	case !in.busTLS():
		return nil
	case !in.OwnBus():
		return []File{{in.busCertificate(), "certificate authority of the bus", public, fixed(in.busCA)}}
	}
	return []File{
		{in.busKey(), "TLS key of the bus", private, func(context.Context) ([]byte, error) { return NewBusKey(in.Address) }},
		{in.busCertificate(), "TLS certificate of the bus", public, func(context.Context) ([]byte, error) {
			data, err := os.ReadFile(in.busKey())
			if err != nil {
				return nil, err
			}
			return BusCertificate(data)
		}},
	}
}

// databaseFiles returns the files for access to a separate database server. It returns none
// if the coordinator runs its own.
func (in Installation) databaseFiles() []File {
	if in.OwnDatabase() {
		return nil
	}
	// in.access is zero until planServers has run, so take the address from the answers.
	return databaseAccess{in.Database, in.access.CA, in.access.Passwords}.files(in.Place)
}

func (in Installation) directories() []Directory {
	list := []Directory{
		{in.Public(""), publicDir},
		{in.sampleDir(), publicDir},
		{in.Public("private"), privateDir},
		{in.Public(invitationsDir), publicDir},
	}
	for _, name := range []string{"admin", publisherName, coordinatorName} {
		list = append(list, Directory{in.Private(name, ""), privateDir})
	}
	if !in.OwnDatabase() {
		list = append(list, in.databaseDirectories()...)
	}
	if in.System() { // systemd creates the state directories
		list = append(list, in.unitDirectories()...)
	} else {
		list = append(list, Directory{in.state(""), passableDir}, Directory{in.state(coordinatorName), passableDir})
	}
	if in.HasSigner() {
		list = append(list, in.signerDirectories(in.HSM == SoftwareHSM)...)
	}
	if !in.HasRebuilder() {
		return list
	}
	list = append(list, Directory{in.Private(rebuilderName, ""), privateDir})
	return append(list, in.rebuilderDirectories()...)
}

// services lists the processes in the order of their start.
func (in Installation) services() []Service {
	var list []Service
	if in.HSM == SoftwareHSM {
		list = append(list, Service{hsmName, softHSMUnit, []string{in.internalAddr(in.Ports.HSM)}})
	}
	coordinator := []string{in.internalAddr(in.Ports.Coordinator)}
	if in.OwnBus() {
		coordinator = slices.Insert(coordinator, 0, in.listenAt(in.Ports.Bus))
	}
	list = append(list,
		Service{coordinatorName, "reprosign-coordinator.service", coordinator},
		Service{signerName, signerUnit, []string{in.internalAddr(in.Ports.Signer)}},
		Service{dashboardName, "reprosign-dashboard.service", []string{in.dashboardListener(), in.internalAddr(in.Ports.Pages)}},
		Service{rebuilderName, "reprosign-rebuilder@1.service", []string{in.internalAddr(in.Ports.Rebuilder)}},
	)
	return slices.DeleteFunc(list, func(s Service) bool { return in.lacks(s.Name) })
}
