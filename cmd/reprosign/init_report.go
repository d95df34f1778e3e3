package main

import (
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/operate/setup"
)

// planDocument is an installation for programs.
type planDocument struct {
	Schema   string              `json:"schema"`
	Files    []plannedFile       `json:"files"`
	Services map[string][]string `json:"services"` // addresses that they listen on, by name
}

type plannedFile struct {
	Path   string `json:"path"`
	What   string `json:"what"`
	Secret bool   `json:"secret"`
	New    bool   `json:"new"` // this run made it, or would make it
}

func planDocumentOf(o setup.Outcome) *planDocument {
	d := &planDocument{Schema: "reprosign/installation/v1", Services: map[string][]string{}}
	for _, f := range o.Files {
		made := slices.ContainsFunc(o.Missing, func(m setup.File) bool { return m.Path == f.Path })
		d.Files = append(d.Files, plannedFile{f.Path, f.What, f.Secret(), made})
	}
	for _, s := range o.Services {
		d.Services[s.Name] = s.Addresses
	}
	return d
}

// printPlan says what init would do.
func (a *app) printPlan(place setup.Place, o setup.Outcome) {
	if len(o.Missing) == 0 {
		a.print("Nothing to do: all %s exist.", words.Count(len(o.Files), "file"))
		return
	}
	a.print("These files would be created:")
	a.printFiles(o.Missing)
	a.print("These processes would run:")
	for _, s := range o.Services {
		name := s.Name
		if place.System() {
			name = s.Unit
		}
		a.print("  %-32s listens on %s", name, strings.Join(s.Addresses, ", "))
	}
	if place.System() {
		a.print("Each service has its own system user, which the package created.")
	} else {
		a.print("All of them would run as the user who starts reprosign run.")
	}
}

// printKeyFiles names what the plan lacks, because it depends on what the device holds already.
func (a *app) printKeyFiles(in setup.Installation, o setup.Outcome) {
	if len(o.Missing) == 0 {
		return
	}
	a.print("Setting up the HSM would add files here:")
	a.print("  %s: its passphrases, and a revocation certificate for each new key (secret)", in.Private("", ""))
	a.print("  %s: the record of its signatures", in.SignerState())
	if in.Kind() == setup.NetHSM {
		a.print("  %s: its id", in.HSMDeviceID())
		a.print("  %s: its encrypted backups", in.DefaultData().HSMBackups)
	}
	if in.HSM == setup.SoftwareHSM {
		a.print("  %s: its keys (secret)", in.HSMState())
	}
}

func (a *app) printFiles(files []setup.File) {
	for _, f := range files {
		secret := ""
		if f.Secret() {
			secret = " (secret)"
		}
		a.print("  %s: %s%s", f.Path, f.What, secret)
	}
}

// explainInstallation prints the result, what is weak, and what to type next.
func (a *app) explainInstallation(in setup.Installation, o setup.Outcome) error {
	if len(o.Missing) == 0 {
		a.print("Nothing to do: everything is installed in %s.", in.Public(""))
	} else {
		a.print("Installed %s in %s, with the suite %s.", in.Name, in.Public(""), in.Suite)
	}
	if in.HSM == setup.SoftwareHSM {
		a.warn("the signing key is in a file, %s: whoever reads it can sign anything. For real packages use a NetHSM", shellPath(in.HSMState()))
	}
	a.warn("you are the only operator, so nobody checks your builds, and every result says insecure; see docs/start/add-operators.md")
	a.warn("your admin key is on the same machine as the signer: move %s to a separate machine", shellPath(in.AdminKey()))
	a.warn("the log has no witnesses, so nobody would notice if it were rewritten")
	if !in.Debian && len(in.Archives) == 0 && in.Go == "" {
		a.warn("this machine has neither the tools for Debian packages nor Go; install build-essential or Go to build packages")
	}
	command := "reprosign"
	if !in.System() {
		command += " --config " + shellPath(in.PublisherSettings())
	}
	if in.Repository != "" {
		a.print("")
		if err := a.explainRepository(in, command); err != nil {
			return err
		}
	}
	a.print("")
	if in.System() {
		a.print("Next, sign the sample package, and see it at %s:", in.PagesURL())
	} else {
		a.print("Next, start the processes:")
		a.print("  reprosign run %s", shellPath(in.Dir))
		a.print("In a second terminal, sign the sample package, and see it at %s:", in.PagesURL())
	}
	a.print("  %s submit %s --suite %s --wait --out dist", command, shellPath(in.SampleFile()), in.Suite)
	return nil
}

// explainRepository says how the index is signed, and what its clients need.
func (a *app) explainRepository(in setup.Installation, command string) error {
	r, err := in.FirstRepository()
	if err != nil {
		return err
	}
	a.print("To publish signed packages in a new repository:")
	a.print("  %s publish DIRECTORY PACKAGE…", command)
	a.print("To have the index of an existing one signed (docs/guides/move-a-repository.md):")
	if !in.System() {
		a.print("  export REPROSIGN_CONFIG=%s", words.Shell(in.PublisherSettings()))
	}
	for _, line := range r.HookUsage {
		a.print("  %s", line)
	}
	a.explainClients(r)
	if in.OneKey() {
		a.warn("one key signs both packages and index, so clients cannot tell from the key what a signature is for; every verdict says so")
	}
	return nil
}
