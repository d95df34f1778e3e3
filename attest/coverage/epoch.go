package coverage

import (
	"fmt"
	"strconv"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/translog"
)

// An epoch is the number before the colon in a version such as 2:1.0, and outranks the rest
// of the version. The log takes a package's version from its file name, but the name of an
// rpm file has no epoch. While the file is listed, its entry in the index supplies the
// epoch. When the file leaves the index, the decision about that index has to record the
// epoch, or a later downgrade would go unnoticed.
//
// The decision has no field for epochs, so it uses its list of removed files: for each bit
// that is set in the epoch, it lists the file as removed from a pseudo-package that stands
// for that bit.

// epochBits is the width of the epoch in an rpm header.
const epochBits = 32

// keyOfEpochBit returns the key of the pseudo-package that stands for one bit of the named
// package's epoch. It cannot equal the key of a real package, because no architecture in an
// rpm index contains a space.
func keyOfEpochBit(name string, bit int) attest.Key {
	return attest.KeyOfPackage(name, fmt.Sprintf("epoch bit %d", bit))
}

// confirmedEpoch returns the epoch in p's entry if p is an rpm package, whose entry the
// signer compares with the package itself. For other formats it returns 0.
func (p *listedFile) confirmedEpoch() uint64 {
	if p.served == nil {
		return 0
	}
	text, _, _ := packaging.SplitVersion(p.identity.version())
	epoch, _ := strconv.ParseUint(text, 10, epochBits) // A missing epoch is 0.
	return epoch
}

// epochRecords returns the Removed records that encode p's epoch when p leaves the index.
func (p *listedFile) epochRecords() []attest.Removed {
	var records []attest.Removed
	epoch := p.confirmedEpoch()
	for bit := range epochBits {
		if epoch&(1<<bit) != 0 {
			records = append(records, attest.Removed{Package: keyOfEpochBit(p.identity.name(), bit), File: p.key()})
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

// decidedVersion returns the version under which p was decided, with its confirmed epoch,
// or "" if p was not decided.
func (e *evaluation) decidedVersion(p *listedFile) string {
	return withEpoch(p.confirmedEpoch(), e.log.DecidedVersion(p.key()))
}

// decidedPackages returns the files of the package that the log has decisions to sign. For
// an rpm index, it adds the epochs to their versions, and omits files that the index has
// never listed, because their epochs are unknown.
func (pf *packageFloors) decidedPackages() []translog.Package {
	decided := pf.log.DecidedPackages(pf.name)
	if !pf.format.SignerReadsPackages { // not an rpm index
		return decided
	}
	epochs := pf.findEpochs()
	var known []translog.Package
	for _, d := range decided {
		file := attest.KeyOf(d.SHA256)
		epoch, hasEpoch := epochs[file]
		// A file that has left the index without epoch records has epoch 0.
		if hasEpoch || !pf.log.LeftAt(pf.q.Previous, file).IsZero() {
			d.Version = withEpoch(epoch, d.Version)
			known = append(known, d)
		}
	}
	return known
}

// findEpochs returns the epochs of the package's files, by file key. It takes them from the
// entries of the last signed index and the new index, and from the epoch records of files
// that have left. A file that left with epoch 0 has no such records.
func (pf *packageFloors) findEpochs() map[attest.Key]uint64 {
	epochs := map[attest.Key]uint64{}
	for bit := range epochBits {
		for _, file := range pf.log.EverRemoved(pf.q.Previous, keyOfEpochBit(pf.name, bit)) {
			epochs[file] |= 1 << bit
		}
	}
	for _, ofIndex := range []offers{pf.signedOffers, pf.newOffers} {
		for _, files := range ofIndex {
			for _, p := range files {
				epochs[p.key()] = p.confirmedEpoch()
			}
		}
	}
	return epochs
}
