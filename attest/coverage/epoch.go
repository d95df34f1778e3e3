package coverage

import (
	"fmt"
	"strconv"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/translog"
)

// The log takes a version from the name of a file, and the name of an rpm has no epoch. While a file is
// listed, its entry has the epoch. When the file leaves, the decision records the epoch: for each bit that is
// set, it lists the file as removed from a package that stands for this bit.

// epochBits is the size of an epoch in the header of an rpm.
const epochBits = 32

// keyOfEpochBit cannot be the key of a real package, because no architecture has a space.
func keyOfEpochBit(name string, bit int) attest.Key {
	return attest.KeyOfPackage(name, fmt.Sprintf("epoch bit %d", bit))
}

// confirmedEpoch returns the epoch that the signer has found in a package, or 0 if it has not read the package.
func (p *listed) confirmedEpoch() uint64 {
	if p.served == nil {
		return 0
	}
	text, _, _ := packaging.SplitVersion(p.called.version())
	epoch, _ := strconv.ParseUint(text, 10, epochBits) // A missing epoch is 0.
	return epoch
}

// epochRecords returns what a decision records about the epoch of a file that leaves the index.
func (p *listed) epochRecords() []attest.Removed {
	var records []attest.Removed
	epoch := p.confirmedEpoch()
	for bit := range epochBits {
		if epoch&(1<<bit) != 0 {
			records = append(records, attest.Removed{Package: keyOfEpochBit(p.called.name(), bit), File: p.key()})
		}
	}
	return records
}

func withEpoch(epoch uint64, version string) string {
	if epoch == 0 || version == "" {
		return version
	}
	return fmt.Sprintf("%d:%s", epoch, version)
}

// decidedVersion returns the version as which a listed file was decided, or "" if it was not.
func (e *evaluation) decidedVersion(p *listed) string {
	return withEpoch(p.confirmedEpoch(), e.log.DecidedVersion(p.key()))
}

// decidedPackages returns the decided files with the name of the package. For an index of rpm packages, it
// adds their epochs. It leaves out the files that this index has never listed, whose epochs are unknown.
func (pf *packageFloors) decidedPackages() []translog.Package {
	decided := pf.log.DecidedPackages(pf.name)
	if !pf.format.SignerReadsPackages {
		return decided
	}
	epochs := pf.findEpochs()
	var known []translog.Package
	for _, d := range decided {
		file := attest.KeyOf(d.SHA256)
		epoch, hasEpoch := epochs[file]
		if hasEpoch || !pf.log.LeftAt(pf.q.Previous, file).IsZero() {
			d.Version = withEpoch(epoch, d.Version)
			known = append(known, d)
		}
	}
	return known
}

// findEpochs returns the epochs of the listed files of the package, and of the files that have left with an epoch.
func (pf *packageFloors) findEpochs() map[attest.Key]uint64 {
	epochs := map[attest.Key]uint64{}
	for bit := range epochBits {
		for _, file := range pf.log.EverRemoved(pf.q.Previous, keyOfEpochBit(pf.name, bit)) {
			epochs[file] |= 1 << bit
		}
	}
	for _, offered := range []offers{pf.signed, pf.now} {
		for _, files := range offered {
			for _, p := range files {
				epochs[p.key()] = p.confirmedEpoch()
			}
		}
	}
	return epochs
}
