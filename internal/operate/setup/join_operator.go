package setup

import (
	"context"
	"io/fs"
	"net"
	"os"
	"slices"
	"strconv"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/sshagent"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/internal/status/policydiff"
)

// Operator is the installation of a further operator: one rebuilder, which joins an [Installation].
type Operator struct {
	Place
	Tools

	Name       string // of the rebuilder, and of its operator
	Admin      bool   // whether the operator also signs policies
	Port       int    // for health checks, on this machine only
	Invitation Invitation

	heldKey, heldAdminKey *sshagent.Key // nil unless the key is in ssh-agent
}

// AdminKey returns the file with the key that signs policies.
func (o Operator) AdminKey() string { return o.Private("admin", o.Name+".pem") }

// RequestFile returns the file that the admins need.
func (o Operator) RequestFile() string { return o.Public(requestFile) }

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
	add := func(path, what string, mode fs.FileMode, generate func(context.Context) ([]byte, error)) {
		files = append(files, File{path, what, mode, generate})
	}
	files = append(files, keyFile(o.Private(rebuilderName, "attestation.pem"), "key of the rebuilder", o.heldKey))
	add(o.Private(rebuilderName, seedFile), "key of the rebuilder for the bus", private, newSeed)
	directories := []Directory{{o.Public(""), publicDir}, {o.Public("private"), privateDir}, {o.Private(rebuilderName, ""), privateDir}}
	if o.Admin {
		directories = append(directories, Directory{o.Private("admin", ""), privateDir})
		files = append(files, keyFile(o.AdminKey(), "your admin key, which signs policies", o.heldAdminKey))
	}
	add(o.Public(policyFile), "policy that you trust", public, func(context.Context) ([]byte, error) { return encodePolicy(o.Invitation.Policy) })
	if file := o.caFile(); file != "" {
		add(file, "TLS certificate of the bus", public, func(context.Context) ([]byte, error) { return []byte(o.Invitation.CA), nil })
	}
	p := o.rebuilder(o.RebuilderSettings(o.Name, o.Invitation.Bus, o.caFile(), o.Tools), o.health())
	add(p.file, "settings of "+p.program, public, p.encode)
	if !o.System() {
		directories = append(directories, Directory{o.state(""), passableDir})
		add(o.Public(ProcessesFile), "processes that reprosign run starts", public, func(context.Context) ([]byte, error) { return encodeProcesses([]Process{p.process()}) })
	}
	if o.Admin {
		files = append(files, o.adminSettings())
	}
	add(o.RequestFile(), "your request to the admins", public, o.request)
	return Plan{
		Directories: append(directories, o.rebuilderDirectories()...), Files: files,
		Services: []Service{{rebuilderName, "reprosign-rebuilder@1.service", []string{p.health}}},
	}
}

// adminSettings are those of the command reprosign, which connects as the rebuilder.
func (o Operator) adminSettings() File {
	p := o.cli(settings.CLI{Role: rebuilderName, Name: o.Name}, rebuilderName, o.Invitation.Bus, o.caFile())
	return File{p.file, "your settings for the reprosign command", public, p.encode}
}

// follow takes over the bus of the invitation in all settings that have the rebuilder's bus. It
// returns the files that have changed. The pinned policy stays: newer ones come over the bus.
func (o Operator) follow(invited *policy.Version, own attest.VerifierKey) ([]string, error) {
	agent, err := readSettings(o.rebuilderFile())
	if err != nil {
		return nil, err
	}
	former := agent.get("nats.url")
	if ca, _ := os.ReadFile(agent.get("nats.ca")); former == o.Invitation.Bus && string(ca) == o.Invitation.CA {
		return nil, nil
	}
	if err := o.checkSameInstallation(invited, own); err != nil {
		return nil, err
	}
	// The rebuilder's own settings come last: until then they tell the former address.
	others := slices.DeleteFunc(o.busClients(), func(name string) bool { return o.Public(name) == agent.path })
	clients, err := o.readExisting(others)
	if err != nil {
		return nil, err
	}
	var files []content
	if o.caFile() != "" {
		files = append(files, content{Path: o.caFile(), Data: []byte(o.Invitation.CA), Mode: public})
	}
	for _, f := range append(clients, agent) {
		if f.get("nats.url") != former {
			continue
		}
		f.set("nats.url", o.Invitation.Bus)
		if f.set("nats.ca", o.caFile()); f.err != nil {
			return nil, f.err
		}
		files = append(files, f.content())
	}
	return rewrite(files...)
}

// checkSameInstallation guards against a mistaken file. No signature covers the address in an
// invitation, so only the channel that it came over can vouch for it.
func (o Operator) checkSameInstallation(invited *policy.Version, own attest.VerifierKey) error {
	pinned, err := config.LoadPolicy(o.Public(policyFile))
	if err != nil {
		return err
	}
	keys := func(p *policy.Version) (all []string) {
		for _, c := range p.Coordinators {
			all = append(all, c.Key.String())
		}
		for _, r := range p.Rebuilders {
			all = append(all, r.Key.String())
		}
		return all
	}
	known := append(keys(pinned.Newest()), own.String())
	if slices.ContainsFunc(keys(invited), func(key string) bool { return slices.Contains(known, key) }) {
		return nil
	}
	return failure.Advise(failure.Usagef("the invitation is of another installation than the one that you joined"),
		"nothing was changed; to join that one too, choose a new directory with --dir")
}

func (o Operator) request(context.Context) ([]byte, error) {
	keys := publicKeyReader{place: o.Place}
	r := policydiff.JoinRequest{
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
