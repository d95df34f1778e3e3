package setup

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/osfile"
)

// Where the rebuilders for further installations have their directories, as in reprosign-rebuilder-for@.service.
const (
	instanceSettings = SystemSettings + "/rebuilders"
	instanceState    = "/var/lib/reprosign-rebuilders"
)

// The nth instance has the nth port and the nth range of user ids for builds. Neither overlaps with
// the ports and user ids that init, witnesses, or a rebuilder with the default settings use.
const (
	firstInstancePort = 9700
	firstInstanceUID  = 210_000
	instanceUIDs      = 1000
)

// maxInstanceName leaves room for a suffix, in a host name's label and in the name of a unit.
const maxInstanceName = 60

// Instances returns the places of this machine's rebuilders for further installations.
func Instances() (all []Place) {
	entries, _ := os.ReadDir(instanceSettings) // most machines have none
	for _, e := range entries {
		if p := (Place{Instance: e.Name()}); osfile.NameExists(p.Public(policyFile)) {
			all = append(all, p)
		}
	}
	return all
}

// instanceAt returns the instance whose settings belong into a directory.
func instanceAt(dir string) (Place, bool) {
	dir, err := filepath.Abs(dir)
	name := filepath.Base(dir)
	return Place{Instance: name}, err == nil && filepath.Dir(dir) == instanceSettings && isHostName(name)
}

// instanceName makes a name for paths and units from the origin of a log, which others have chosen.
func instanceName(origin string) string {
	if host, _, _ := strings.Cut(origin, "/"); isHostName(host) && len(host) <= maxInstanceName {
		return host
	}
	return "log"
}

// placeOfRebuilder returns where the service for the installation of the invitation is, or is to be.
// The machine's first installation has the system's directory.
func (g guest) placeOfRebuilder() (Place, error) {
	first := Place{}
	for _, p := range append(Instances(), first) {
		if foreign, err := p.isForeign(g.trusted); err != nil || !foreign {
			return p, err
		}
	}
	name := instanceName(g.trusted.Log.Origin)
	p := Place{Instance: name}
	for n := 2; p.Instance == first.InstallationName() || osfile.NameExists(p.Public(policyFile)); n++ {
		p.Instance = fmt.Sprintf("%s-%d", name, n)
	}
	return p, nil
}

// chooseResources sets the port, and for an instance the user ids of builds.
func (o *Operator) chooseResources(ctx context.Context) (err error) {
	if o.Instance == "" {
		o.Port, err = freePort(ctx, loopback, DefaultPorts.Rebuilder)
		return err
	}
	var taken []int // also by those that do not run now
	for _, p := range Instances() {
		if f, err := readSettings(p.rebuilderFile()); err == nil && p != o.Place {
			_, port, _ := splitListener(f.get("listen"))
			taken = append(taken, port)
		}
	}
	if o.Port, err = freePort(ctx, loopback, firstInstancePort, taken...); err != nil {
		return err
	}
	// A container has few ids to spare. There all rebuilders take turns with the same ones.
	if hasAllUIDs() {
		o.UIDBase = firstInstanceUID + (o.Port-firstInstancePort)*instanceUIDs
	}
	return nil
}

func hasAllUIDs() bool {
	mapped, err := os.ReadFile("/proc/self/uid_map") // missing if the kernel has no user namespaces
	return err != nil || slices.Equal(strings.Fields(string(mapped)), []string{"0", "0", "4294967295"})
}
