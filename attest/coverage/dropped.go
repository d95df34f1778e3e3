package coverage

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
)

// replacedFile is a decided file that another version replaced in the index.
type replacedFile struct {
	architecture string
	file         attest.Key
}

// dropped returns the files whose versions do not hold lower versions back. An admin must have
// withdrawn them: a publisher who could withdraw its own release for that would downgrade alone.
func dropped(e *evaluation) map[attest.Key]bool {
	log, ok := e.log.(adminHistory)
	if !ok || !e.q.Index.KeepExempted || len(e.withdrawn) == 0 {
		return nil
	}
	return log.WithdrawnByAdmins()
}

// floorBelow returns the floor that counts in place of a dropped version: the highest version below
// it that the index has listed. It is nil if the log knows none. Without it, the withdrawal of one
// bad version would let the publisher go back as far as it likes.
func (v *versions) floorBelow(gone *offer, s slot) *offer {
	return v.highestReplaced(s, func(version string) bool { return v.format.CompareVersions(version, gone.version) <= 0 })
}

// floorFor returns the floor that holds a version back. A dropped floor gives way to the next one.
func (v *versions) floorFor(version string, s slot) *offer {
	floor := v.floor(s)
	if floor != nil && floor.dropped && v.format.CompareVersions(version, floor.version) < 0 {
		return v.floorBelow(floor, s)
	}
	return floor
}

// highestReplaced returns the highest replaced file that is decided, is not dropped, and has a version
// that counts. It is nil if the log knows none.
func (v *versions) highestReplaced(s slot, counts func(version string) bool) (floor *offer) {
	for _, r := range v.replacedFiles(s.name) {
		if r.architecture != s.architecture && r.architecture != v.format.AnyArchitecture && s.architecture != every {
			continue
		}
		o := v.offer(v.log.DecidedVersion(r.file), r.file, nil)
		if o.dropped || o.version == "" || !counts(o.version) {
			continue
		}
		if floor == nil || v.format.CompareVersions(o.version, floor.version) > 0 {
			floor = o
		}
	}
	return floor
}

// replacedFiles returns the replaced files of a package. The first call goes through all decided files.
func (v *versions) replacedFiles(name string) []replacedFile {
	log, ok := v.log.(adminHistory)
	if !ok || v.replaced != nil {
		return v.replaced[name]
	}
	v.replaced = map[string][]replacedFile{}
	for _, suite := range v.suites {
		for fileName, file := range log.Replaced(v.previous, suite) {
			if f, isPackage := packaging.ParseFileName(fileName); isPackage && f.Kind == v.format.PackageKind {
				v.replaced[f.Name] = append(v.replaced[f.Name], replacedFile{f.Architecture, file})
			}
		}
	}
	return v.replaced[name]
}

// tooLow returns why a version below the floor is refused, and what would allow it.
func (v *versions) tooLow(newest, floor *offer) string {
	why := fmt.Sprintf("its version %s is lower than %s, which was listed before", newest.version, floor.version)
	switch {
	case floor.withdrawn && v.mayDrop:
		why += "; only an admin's withdrawal of " + floor.version + " allows lower versions"
	case floor.withdrawn:
		why += howToKeep + "an admin's withdrawal of " + floor.version + " allows lower versions"
	}
	return why + "; publish it with a higher version"
}
