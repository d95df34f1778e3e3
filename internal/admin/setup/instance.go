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

// An instance is a rebuilder that this machine runs for an additional installation. These
// are the parent directories of the instances, as in reprosign-rebuilder-for@.service.
const (
	instanceSettings = SystemSettings + "/rebuilders"
	instanceState    = "/var/lib/reprosign-rebuilders"
)

// Each instance has a port from firstInstancePort on. The port's offset selects the
// instance's range of instanceUIDs user ids for builds. Both ranges begin above the
// defaults of the other processes.
const (
	firstInstancePort = 9700
	firstInstanceUID  = 210_000
	instanceUIDs      = 1000
)

// maxInstanceName leaves room for a suffix, in a host name's label and in the name of a unit.
const maxInstanceName = 60

// Instances returns the places, that is, the sets of directories, of the rebuilders that
// this machine runs for additional installations.
func Instances() (all []Place) {
	entries, _ := os.ReadDir(instanceSettings) // most machines have none
	for _, e := range entries {
		if p := (Place{Instance: e.Name()}); osfile.NameExists(p.Public(policyFile)) {
			all = append(all, p)
		}
	}
	return all
}

// instanceAt returns the instance whose settings directory is dir, and reports whether dir
// is such a directory. The instance need not exist.
func instanceAt(dir string) (Place, bool) {
	dir, err := filepath.Abs(dir)
	name := filepath.Base(dir)
	return Place{Instance: name}, err == nil && filepath.Dir(dir) == instanceSettings && isHostName(name)
}

// instanceName derives a name that is safe in paths and unit names from the origin of a
// log, which is untrusted input.
func instanceName(origin string) string {
	if host, _, _ := strings.Cut(origin, "/"); isHostName(host) && len(host) <= maxInstanceName {
		return host
	}
	return "log"
}

// placeOfRebuilder returns the place for the rebuilder service of the installation that is
// being joined. It reuses a place that belongs to that installation. Otherwise it returns
// the system's directories if no installation uses them yet, or else a new instance.
func (g joiner) placeOfRebuilder() (Place, error) {
	// The zero Place stands for the system's directories.
	system := Place{}
	for _, p := range append(Instances(), system) {
		if foreign, err := p.isForeign(g.trusted); err != nil || !foreign {
			return p, err
		}
	}
	name := instanceName(g.trusted.Log.Origin)
	p := Place{Instance: name}
	// Add a number while the name is taken by the installation in the system's directories
	// or by an instance.
	for n := 2; p.Instance == system.InstallationName() || osfile.NameExists(p.Public(policyFile)); n++ {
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
	var taken []int // includes the ports of instances that are not running
	for _, p := range Instances() {
		if f, err := readSettings(p.rebuilderFile()); err == nil && p != o.Place {
			_, port, _ := splitListener(f.get("listen"))
			taken = append(taken, port)
		}
	}
	if o.Port, err = freePort(ctx, loopback, firstInstancePort, taken...); err != nil {
		return err
	}
	// A container has few user ids to spare, so there all rebuilders share the default
	// range.
	if hasAllUIDs() {
		o.UIDBase = firstInstanceUID + (o.Port-firstInstancePort)*instanceUIDs
	}
	return nil
}

// hasAllUIDs reports whether the full range of user ids is mapped, as it is outside a
// container's user namespace.
func hasAllUIDs() bool {
	mapped, err := os.ReadFile("/proc/self/uid_map") // missing if the kernel has no user namespaces
	return err != nil || slices.Equal(strings.Fields(string(mapped)), []string{"0", "0", "4294967295"})
}
