package main

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/setup"
	"github.com/reprosign/reprosign/internal/words"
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

func planDocumentOf(plan setup.Plan, missing []setup.File) *planDocument {
	d := &planDocument{Schema: "reprosign/installation/v1", Services: map[string][]string{}}
	for _, f := range plan.Files {
		made := slices.ContainsFunc(missing, func(m setup.File) bool { return m.Path == f.Path })
		d.Files = append(d.Files, plannedFile{f.Path, f.What, f.Secret(), made})
	}
	for _, s := range plan.Services {
		d.Services[s.Name] = s.Addresses
	}
	return d
}

// printPlan says what init would do.
func (a *app) printPlan(place setup.Place, plan setup.Plan, missing []setup.File) {
	if len(missing) == 0 {
		a.print("Nothing to do: all %s are there.", words.Count(len(plan.Files), "file"))
		return
	}
	a.print("These files would be made:")
	a.printFiles(missing)
	a.print("These processes would run:")
	for _, s := range plan.Services {
		name := s.Name
		if place.System() {
			name = s.Unit
		}
		a.print("  %-32s listens on %s", name, strings.Join(s.Addresses, ", "))
	}
	if place.System() {
		a.print("Each service has its own system user, which the package made.")
	} else {
		a.print("All of them would run as the user who starts reprosign run.")
	}
}

func (a *app) printMade(files []setup.File) {
	if len(files) > 0 {
		a.print("Made %s:", words.Count(len(files), "file"))
		a.printFiles(files)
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

// explainHouse says what is weak, and what to type next.
func (a *app) explainHouse(h setup.House) error {
	if h.HSM == setup.SoftwareHSM {
		a.warn("the signing key is in a file, %s: whoever reads it can sign anything. For real packages use a NetHSM", h.HSMState())
	}
	a.warn("you are the only operator, so nobody checks your builds; the policy is marked as insecure, and every result says so")
	a.warn("your key as admin is on the same machine: move %s to a machine of your own", h.AdminKey())
	a.warn("the log has no witnesses, so nobody would notice if it were rewritten")
	if !h.Debian && len(h.Archives) == 0 && h.Go == "" {
		a.warn("this machine has neither the tools for Debian packages nor Go; install build-essential or Go to build something")
	}
	command := "reprosign"
	if !h.System() {
		command += " --config " + shellWord(h.PublisherSettings())
		a.print("")
		a.print("Start the processes, and leave them running:")
		a.print("  reprosign run %s", shellWord(h.Dir))
	}
	a.print("")
	a.print("Sign your first package, here the sample:")
	a.print("  %s submit %s --suite %s --wait", command, shellWord(h.SampleFile()), h.Suite)
	a.print("")
	if h.Repository != "" {
		if err := a.explainRepository(h, command); err != nil {
			return err
		}
		a.print("")
	}
	a.print("See releases and their evidence at %s.", h.PagesURL())
	a.print("")
	a.print("A quorum needs more operators. Give each of them %s, and have them run:", h.InvitationFile())
	a.print("  reprosign join invitation.json --name NAME --admin")
	a.print("Then add what they send you:")
	a.print("  %s policy edit --add request.txt --key %s", command, shellWord(h.AdminKey()))
	if h.Local() {
		a.hint("others cannot reach this installation at %s; docs/start/add-operators.md says how to open it", h.Address)
	}
	return nil
}

// explainRepository says how the index is signed, and what its clients need.
func (a *app) explainRepository(h setup.House, command string) error {
	c, err := setup.ReadCertificate(h.CertificateOf(h.IndexKey().ID))
	if err != nil {
		return err
	}
	x := h.Index()
	a.print("Publish packages in a new repository:")
	a.print("  %s publish DIRECTORY PACKAGE…", command)
	a.print("Or have the index of an existing one signed (docs/guides/move-a-repository.md):")
	if !h.System() {
		a.print("  export REPROSIGN_CONFIG=%s", shellQuoted(h.PublisherSettings()))
	}
	if x.Format == policy.IndexApt {
		a.print("  reprepro, in conf/distributions: SignWith: ! /usr/lib/reprosign/reprepro-sign")
		a.print("  aptly: /usr/lib/reprosign/aptly-sign STAGING PUBLISHED %s", cmp.Or(x.PublishedAs, "DISTRIBUTION"))
	} else {
		a.print("  /usr/lib/reprosign/repo-sign repo-add DIRECTORY/%s.db.tar.gz", x.PublishedAs)
	}
	a.print("")
	a.explainIndex(h.Suite, x, indexKey{Certificate: c, given: h.Imported, signsPackages: h.OneKey()})
	if h.OneKey() {
		a.warn("one key signs both packages and index, so clients cannot tell by the key what a signature is for; every verdict says so")
	}
	return nil
}

// shellWord quotes a path for a shell where that is needed. A path below the working directory is shortened.
func shellWord(path string) string {
	if dir, err := os.Getwd(); err == nil {
		if rest, ok := strings.CutPrefix(path, dir+"/"); ok {
			path = rest
		}
	}
	return shellQuoted(path)
}

// shellQuoted quotes a word for a shell where that is needed.
func shellQuoted(path string) string {
	if strings.ContainsAny(path, " \t\n'\"\\$`*?[]{}()<>|&;!~#") {
		return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
	}
	return path
}
