package setup

import (
	"context"
	"io/fs"
	"net"
	"strconv"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/joining"
)

// Guest is an installation with one rebuilder, which joins the installation of others.
type Guest struct {
	Place
	Tools

	Name       string // of the rebuilder, and of its operator
	Admin      bool   // whether the operator also signs policies
	Port       int    // for health checks, on this machine only
	Invitation Invitation
}

// AdminKey returns the file with the key that signs policies.
func (g Guest) AdminKey() string { return g.Private("admin", g.Name+".pem") }

// RequestFile returns the file that the admins need.
func (g Guest) RequestFile() string { return g.Public("request.txt") }

func (g Guest) caFile() string {
	if g.Invitation.CA == "" {
		return ""
	}
	return g.Public("bus.pem")
}

func (g Guest) health() string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(g.Port)) }

// Plan returns what belongs to the installation.
func (g Guest) Plan() Plan {
	var files []File
	add := func(path, what string, mode fs.FileMode, make func(context.Context) ([]byte, error)) {
		files = append(files, File{path, what, mode, make})
	}
	add(g.Private(rebuilderName, "attestation.pem"), "key of the rebuilder", private, newKey(attest.Ed25519))
	add(g.Private(rebuilderName, seedFile), "key of the rebuilder for the bus", private, newSeed)
	directories := []Directory{{g.Public(""), publicDir}, {g.Public("private"), privateDir}, {g.Private(rebuilderName, ""), privateDir}}
	if g.Admin {
		directories = append(directories, Directory{g.Private("admin", ""), privateDir})
		add(g.AdminKey(), "your key as admin, which signs policies", private, newKey(attest.Ed25519))
	}
	add(g.Public("policy.json"), "policy that you trust", public, func(context.Context) ([]byte, error) {
		data, err := g.Invitation.Policy.Encode()
		return append(data, '\n'), err
	})
	if file := g.caFile(); file != "" {
		add(file, "TLS certificate of the bus", public, func(context.Context) ([]byte, error) { return []byte(g.Invitation.CA), nil })
	}
	p := agent{Place: g.Place, Tools: g.Tools, name: g.Name, health: g.health(), bus: g.Invitation.Bus, ca: g.caFile()}.part()
	add(p.file, "settings of "+p.program, public, p.encode)
	if !g.System() {
		directories = append(directories, Directory{g.state(""), passableDir})
		add(g.Public(ProcessesFile), "what reprosign run starts", public, func(context.Context) ([]byte, error) { return encodeProcesses([]Process{p.process()}) })
	}
	add(g.RequestFile(), "your request to the admins", public, g.request)
	return Plan{
		Directories: append(directories, g.agentDirectories()...), Files: files,
		Services: []Service{{rebuilderName, "reprosign-rebuilder@1.service", []string{p.health}}},
	}
}

func (g Guest) request(context.Context) ([]byte, error) {
	keys := publicHalves{place: g.Place}
	r := joining.Request{
		Architectures: []string{g.Architecture}, Key: keys.key(rebuilderName, "attestation.pem", g.Name), NATS: keys.seed(rebuilderName), Operator: g.Name,
	}
	if g.Admin {
		admin := keys.key("admin", g.Name+".pem", g.Name)
		r.Admin = &admin
	}
	if keys.err != nil {
		return nil, keys.err
	}
	return r.Encode()
}
