package setup

import (
	"os"
	"path/filepath"
)

// Where the rebuilders for further installations have their directories, as in reprosign-rebuilder-for@.service.
const (
	instanceSettings = SystemSettings + "/rebuilders"
	instanceState    = "/var/lib/reprosign-rebuilders"
)

// Instances returns the places of this machine's rebuilders for further installations.
func Instances() (all []Place) {
	entries, _ := os.ReadDir(instanceSettings) // most machines have none
	for _, e := range entries {
		if e.IsDir() && isHostName(e.Name()) {
			all = append(all, Place{Instance: e.Name()})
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
