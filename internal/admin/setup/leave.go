package setup

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/disk"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Departure lists the steps that remove this machine's rebuilder for an installation.
type Departure struct {
	Units []string // to stop and disable
	Paths []string // to delete, in this order
	// AdminKeys is the directory with the operator's admin keys, or "". It is not deleted,
	// because the policy may be unable to change without these keys.
	AdminKeys string
}

// PlanDeparture finds the rebuilder service that has joined the named installation, and
// returns the steps that remove it. It changes nothing.
func PlanDeparture(installation string) (Departure, error) {
	var names []string
	// The zero Place stands for the system's directories.
	for _, p := range append(Instances(), Place{}) {
		// The system's directories count only if a rebuilder has joined there.
		if p.Instance == "" && !osfile.NameExists(p.requestOf(rebuilderName)) {
			continue
		}
		if p.InstallationName() == installation {
			return p.departure()
		}
		names = append(names, p.InstallationName())
	}
	err := failure.Usagef("no rebuilder of this machine has joined %s as a service", installation)
	if names == nil {
		return Departure{}, failure.Advise(err, "if you joined with --dir, stop the rebuilder and delete that directory")
	}
	return Departure{}, failure.Advise(err, "name %s", words.Or(names))
}

// InstallationName returns the local name of the installation at p. For an additional
// installation, that is p.Instance. For the machine's first installation, the name is
// derived from the log's origin, and is "" if the policy cannot be read.
func (p Place) InstallationName() string {
	pinned, err := config.LoadPolicy(p.Public(policyFile))
	if err != nil || p.Instance != "" {
		return p.Instance
	}
	return instanceName(pinned.Newest().Log.Origin)
}

// departure returns the steps that remove the rebuilder at p. The policy file and the bus's
// certificate are kept if another role uses them.
func (p Place) departure() (Departure, error) {
	d := Departure{Units: []string{p.RebuilderUnit()}, Paths: []string{p.rebuilderState(""), p.Private(rebuilderName, "")}}
	if osfile.NameExists(p.Private("admin", "")) {
		d.AdminKeys = p.Private("admin", "")
	}
	names, _ := fs.Glob(os.DirFS(p.Public("")), "*.toml") // the pattern is valid
	files, err := p.readExisting(names)
	if err != nil {
		return d, err
	}
	// sharedFiles are deleted too, unless the loop finds another role and clears the list.
	sharedFiles := []string{p.Public("bus.pem"), p.Public(policyFile)}
	for _, f := range files {
		// Find the rebuilder's settings files, including those of a command that connects
		// in its role. A further process of the rebuilder has the file
		// rebuilder-NUMBER.toml.
		switch number, isNumbered := strings.CutPrefix(strings.TrimSuffix(f.path, ".toml"), p.Public("rebuilder-")); {
		case f.path == p.rebuilderFile(), f.get("role") == rebuilderName:
			d.Paths = append(d.Paths, f.path)
		case isNumbered && f.inputPath("policy") == p.Public(policyFile): // another process with the same keys
			d.Units = append(d.Units, "reprosign-rebuilder@"+number+".service")
			d.Paths = append(d.Paths, p.state(rebuilderName, number), f.path)
		case f.path != p.Public(witnessSettings): // another role needs sharedFiles; a witness has its own policy
			sharedFiles = nil
		}
	}
	const backups = "reprosign-backup.timer"
	isLastRole := sharedFiles != nil && len(Instances()) == 0 && !osfile.NameExists(p.Public(witnessSettings))
	if isLastRole && osfile.NameExists(filepath.Join(unitPath, "timers.target.wants", backups)) {
		d.Units = append(d.Units, backups) // it would find nothing to back up
	}
	// Delete the request and the policy last, because a repeated call needs them to find
	// the rest.
	d.Paths = slices.Concat(d.Paths, []string{p.requestOf(rebuilderName)}, sharedFiles)
	if p.Instance != "" && d.AdminKeys == "" {
		d.Paths = append(d.Paths, p.Public(""))
	}
	d.Paths = slices.DeleteFunc(d.Paths, func(path string) bool { return !osfile.NameExists(path) })
	return d, nil
}

// Leave stops a rebuilder, and deletes its keys, settings and state.
func (i Installer) Leave(ctx context.Context, d Departure) error {
	i.Note("stopping the rebuilder, which may first finish its builds")
	streams := process.Streams{Stdout: i.Output, Stderr: i.Output}
	if err := process.Run(ctx, streams, "systemctl", append([]string{"disable", "--now"}, d.Units...)...); err != nil {
		return failure.Advise(err, "nothing was deleted; run this command as root")
	}
	for _, path := range d.Paths {
		if err := disk.RemoveWorkDir(path); err != nil {
			return failure.Advise(fmt.Errorf("deleting %s: %w", path, err), "run this command again, and it continues")
		}
	}
	return nil
}
