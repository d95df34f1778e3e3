package setup

import (
	"context"
	"io/fs"
	"net"
	"strconv"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/joining"
)

// Operator is the installation of a further operator: one rebuilder, which joins an [Installation].
type Operator struct {
	Place
	Tools

	Name       string // of the rebuilder, and of its operator
	Admin      bool   // whether the operator also signs policies
	Port       int    // for health checks, on this machine only
	Invitation Invitation
}

// AdminKey returns the file with the key that signs policies.
func (o Operator) AdminKey() string { return o.Private("admin", o.Name+".pem") }

// RequestFile returns the file that the admins need.
func (o Operator) RequestFile() string { return o.Public("request.txt") }

func (o Operator) caFile() string {
	if o.Invitation.CA == "" {
		return ""
	}
	return o.Public("bus.pem")
}

func (o Operator) health() string { return net.JoinHostPort(loopback, strconv.Itoa(o.Port)) }

// Plan returns what belongs to the installation.
func (o Operator) Plan() Plan {
	var files []File
	add := func(path, what string, mode fs.FileMode, make func(context.Context) ([]byte, error)) {
		files = append(files, File{path, what, mode, make})
	}
	add(o.Private(rebuilderName, "attestation.pem"), "key of the rebuilder", private, newKey(attest.Ed25519))
	add(o.Private(rebuilderName, seedFile), "key of the rebuilder for the bus", private, newSeed)
	directories := []Directory{{o.Public(""), publicDir}, {o.Public("private"), privateDir}, {o.Private(rebuilderName, ""), privateDir}}
	if o.Admin {
		directories = append(directories, Directory{o.Private("admin", ""), privateDir})
		add(o.AdminKey(), "your admin key, which signs policies", private, newKey(attest.Ed25519))
	}
	add(o.Public("policy.json"), "policy that you trust", public, func(context.Context) ([]byte, error) {
		data, err := o.Invitation.Policy.Encode()
		return append(data, '\n'), err
	})
	if file := o.caFile(); file != "" {
		add(file, "TLS certificate of the bus", public, func(context.Context) ([]byte, error) { return []byte(o.Invitation.CA), nil })
	}
	p := agent{Place: o.Place, Tools: o.Tools, name: o.Name, health: o.health(), bus: o.Invitation.Bus, ca: o.caFile()}.part()
	add(p.file, "settings of "+p.program, public, p.encode)
	if !o.System() {
		directories = append(directories, Directory{o.state(""), passableDir})
		add(o.Public(ProcessesFile), "processes that reprosign run starts", public, func(context.Context) ([]byte, error) { return encodeProcesses([]Process{p.process()}) })
	}
	add(o.RequestFile(), "your request to the admins", public, o.request)
	return Plan{
		Directories: append(directories, o.agentDirectories()...), Files: files,
		Services: []Service{{rebuilderName, "reprosign-rebuilder@1.service", []string{p.health}}},
	}
}

func (o Operator) request(context.Context) ([]byte, error) {
	keys := publicHalves{place: o.Place}
	r := joining.Request{
		Architectures: []string{o.Architecture}, Key: keys.key(rebuilderName, "attestation.pem", o.Name), NATS: keys.seed(rebuilderName), Operator: o.Name,
	}
	if o.Admin {
		admin := keys.key("admin", o.Name+".pem", o.Name)
		r.Admin = &admin
	}
	if keys.err != nil {
		return nil, keys.err
	}
	return r.Encode()
}
