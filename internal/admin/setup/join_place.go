package setup

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// checkSameInstallation returns an error if the invitation, the admins' file with the
// address of the bus and the policy to trust, is for another installation than the roles
// that the directory already has. It guards only against mistakes: no signature covers the
// address in an invitation, so only the channel that delivered it can vouch for it.
func (g joiner) checkSameInstallation() error {
	if foreign, err := g.isForeign(g.trusted); err != nil || !foreign {
		return err
	}
	return g.errAnotherInstallation()
}

func (p Place) errAnotherInstallation() error {
	return failure.Advise(failure.Usagef("the invitation does not belong to the installation in %s", p.Public("")),
		"nothing was changed; to join the other installation too, choose a new directory with --dir")
}

// isForeign reports whether the pinned policy of p, the policy that it has trusted from the
// start, belongs to another installation than invited. It returns false if p has no pinned
// policy.
func (p Place) isForeign(invited *policy.Version) (bool, error) {
	file := p.Public(policyFile)
	if f, err := readSettings(p.rebuilderFile()); err == nil && !osfile.NameExists(file) {
		file = f.inputPath("policy") // it was set up by hand
	}
	if !osfile.NameExists(file) {
		return false, nil
	}
	pinned, err := config.LoadPolicy(file)
	if err != nil {
		return false, err
	}
	if overlap(installationKeys(pinned.Newest()), installationKeys(invited)) {
		return false, nil
	}
	// The installation may have replaced all these keys. It still counts as the same one if
	// the policies have a common rebuilder key, and invited has enough signatures by the
	// pinned policy's admins. Neither suffices alone, because a rebuilder or an admin may
	// use one key in several installations.
	ownRequest, _, _ := readRequest(p.requestOf(rebuilderName)) // empty if there is none
	// It is foreign if no rebuilder key is common, or if the pinned chain rejects invited.
	return !overlap(append(rebuilderKeys(pinned.Newest()), ownRequest.Key.String()), rebuilderKeys(invited)) || pinned.Add(invited.Envelope) != nil, nil
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(key string) bool { return slices.Contains(b, key) })
}

// installationKeys returns the keys in p that identify an installation, because they are
// not used in any other.
func installationKeys(p *policy.Version) []string {
	keys := policydiff.InstallationOf(&p.Policy)
	for _, s := range p.Signers {
		keys = append(keys, s.Key.String())
	}
	return keys
}

func rebuilderKeys(p *policy.Version) (keys []string) {
	for _, r := range p.Rebuilders {
		keys = append(keys, r.Key.String())
	}
	return keys
}

// busChangeFiles returns the new content of the files that switch this machine to the
// invitation's bus, in the order in which to write them. It writes nothing, and returns no
// files if the bus's address and certificate are unchanged.
//
// The result has the settings of each role that still uses the former bus. The former bus
// is the one in the file roleSettings or, if that has none yet, in the last of the other
// settings files. The pinned policy stays, because newer policies arrive over the bus.
func (g joiner) busChangeFiles(roleSettings string) ([]fileContent, error) {
	clients, err := g.readExisting(append(g.busClients(), "coordinator.toml"))
	clients = slices.DeleteFunc(clients, func(f *settingsFile) bool { return f.get("nats.url") == "" })
	if err != nil || len(clients) == 0 || g.invitation.Bus == "" {
		return nil, err
	}
	// The file from which the former address is read is written last, so that an
	// interrupted call can resume.
	last := len(clients) - 1
	if i := slices.IndexFunc(clients, func(f *settingsFile) bool { return f.path == roleSettings }); i >= 0 {
		clients[i], clients[last] = clients[last], clients[i]
	}
	formerURL := clients[last].get("nats.url")
	// A certificate that cannot be read counts as none.
	if ca, _ := os.ReadFile(clients[last].inputPath("nats.ca")); formerURL == g.invitation.Bus && string(ca) == g.invitation.CA {
		return nil, nil
	}
	// An installation that reprosign init has set up must not take its bus from an
	// invitation.
	if osfile.NameExists(g.Public(AnswersFile)) {
		return nil, failure.Advise(failure.Usagef("the invitation has another address or certificate of the bus than the installation in %s", g.Public("")),
			"nothing was changed; reprosign invite %s prints a current invitation", g.options.Role)
	}
	var files []fileContent
	if g.caFile() != "" {
		files = append(files, fileContent{Path: g.caFile(), Data: []byte(g.invitation.CA), Mode: public})
	}
	for _, f := range clients {
		if f.get("nats.url") != formerURL {
			continue
		}
		f.set("nats.url", g.invitation.Bus)
		f.set("nats.ca", g.caSetting(f))
		if f.err != nil {
			return nil, f.err
		}
		files = append(files, f.content())
	}
	return files, nil
}

// caSetting returns the value of nats.ca for f. If the setting trust of f is the bare file
// name policy.json, the result is relative too, so that the directory can still be moved.
func (g joiner) caSetting(f *settingsFile) string {
	if f.get("trust") == policyFile {
		return g.relative(g.caFile())
	}
	return g.caFile()
}

// addProcesses appends to [ProcessesFile] the processes in list that it lacks. Another role
// may have written that file.
func (p Place) addProcesses(list []Process) error {
	text, err := userfile.ReadSaved(p.Public(ProcessesFile), maxSettings)
	if len(list) == 0 || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	present, err := ReadProcesses(p.Dir)
	list = slices.DeleteFunc(slices.Clone(list), func(a Process) bool {
		return slices.ContainsFunc(present, func(b Process) bool { return a.Name == b.Name })
	})
	if err != nil || len(list) == 0 {
		return err
	}
	more, err := toml.Marshal(processesDocument{list})
	if err != nil {
		return err
	}
	return Rewrite(fileContent{Path: p.Public(ProcessesFile), Data: slices.Concat(text, []byte("\n"), more), Mode: public})
}
