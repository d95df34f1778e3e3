package verify

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// Written checks files, their armored signatures and the evidence of release as [Directory]
// would, and returns an error if any of them fails. Commands call it on the files that they
// have written or kept, before they report success. The paths in files must begin with dir.
// Failures of other files in dir are ignored.
func Written(dir string, release attest.Digest, files []string, trust evidence.Trust) error {
	paths := append([]string{filepath.Join(dir, release.String()+indexformat.EvidenceEnding)}, files...)
	for _, file := range files {
		if _, err := os.Lstat(file + ArmoredEnding); err == nil { // if it is missing, the check of file decides whether it is required
			paths = append(paths, file+ArmoredEnding)
		}
	}
	d := newDirectory(dir)
	for _, path := range paths {
		info, statErr := os.Lstat(path)
		if err := d.add(path, fs.FileInfoToDirEntry(info), statErr); err != nil {
			return err
		}
	}
	if d.check(trust, Expected{}, Approvals{}).Verified {
		return nil
	}
	// The check may have failed because a signature belongs to another release with the
	// same file. So check the whole directory, with all its evidence, and use those results
	// for these files.
	whole, err := Directory(dir, trust, Expected{}, Approvals{})
	if err != nil {
		return err
	}
	for _, f := range whole.Files {
		if own := d.entries[f.name]; own != nil {
			own.err = f.err
		}
	}
	// The evidence file is the first entry. Go backward to report it last, because it also
	// fails if none of its files is present.
	for _, f := range slices.Backward(d.gate.Files) {
		if f.err != nil {
			return f.err
		}
	}
	return nil
}
