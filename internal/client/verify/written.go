package verify

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// Written returns why [Directory] would refuse one of some files of a release, its armored signature,
// or the release's evidence. A command calls it on what it has written or kept, before it reports
// success. The paths begin with dir. Other files in dir do not count.
func Written(dir string, release attest.Digest, files []string, trust evidence.Trust) error {
	paths := append([]string{filepath.Join(dir, release.String()+indexformat.EvidenceEnding)}, files...)
	for _, file := range files {
		if _, err := os.Lstat(file + ArmoredEnding); err == nil { // else the file's verdict says whether it needs one
			paths = append(paths, file+ArmoredEnding)
		}
	}
	d := newDirectory(dir)
	for _, path := range paths {
		info, unreadable := os.Lstat(path)
		if err := d.add(path, fs.FileInfoToDirEntry(info), unreadable); err != nil {
			return err
		}
	}
	if d.check(trust, Expected{}, Approvals{}).Verified {
		return nil
	}
	// A signature may belong to another release with the same file, so now read all the evidence.
	whole, err := Directory(dir, trust, Expected{}, Approvals{})
	if err != nil {
		return err
	}
	for _, f := range whole.Files {
		if own := d.entries[f.name]; own != nil {
			own.err = f.err
		}
	}
	// The evidence last: it also fails if none of its files is there.
	for _, f := range slices.Backward(d.gate.Files) {
		if f.err != nil {
			return f.err
		}
	}
	return nil
}
