package repodir

import (
	"archive/tar"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/repo/lint"
)

// CheckPackage returns the reason for which publish would refuse a package file even in an empty
// repository. It returns nil for a file whose name has none of the [Endings] of a package.
func CheckPackage(file string) error {
	r := emptyFor(file)
	if r == nil {
		return nil
	}
	p, err := r.describe(file)
	if err != nil {
		return err
	}
	// Only rpm, the format with SignerReadsPackages, needs the further checks.
	if err := r.checkNew(file, p); err != nil || !r.format.SignerReadsPackages {
		return err
	}
	header, err := describeRPM(file)
	if err != nil {
		return err
	}
	_, err = CheckDependencies(header)
	return err
}

// checkNew refuses a package that the signer or a client could not read. p is its index
// entry.
func (r *Repository) checkNew(file string, p indexEntry) error {
	unreadable := r.checkReadable(file, p)
	if _, err := r.writer.parse(p); err != nil {
		if unreadable != nil {
			err = unreadable // prefer this error, which also suggests the right spelling
		}
		return fmt.Errorf("no index can list it; fix its metadata, and build it again: %w", err)
	}
	if unreadable != nil {
		return failure.Advise(failure.New(failure.Refused, unreadable), "fix the package's metadata, and build it again")
	}
	return nil
}

// checkReadable returns an error if clients would reject the metadata of the package in
// file.
func (r *Repository) checkReadable(file string, p indexEntry) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	faults, err := r.writer.findFaults(f)
	if err != nil || len(faults) == 0 {
		return err
	}
	return fmt.Errorf("clients cannot use the package %.80q: %s", p.name, joinFaults(faults))
}

func joinFaults(faults []lint.Fault) string {
	sentences := make([]string, len(faults))
	for i, fault := range faults {
		sentences[i] = fault.String()
	}
	return strings.Join(sentences, "; ")
}

// findFaults reads the raw control file, because [apt.describe] drops white space that
// matters to dpkg.
func (a apt) findFaults(f *os.File) ([]lint.Fault, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	member, name, err := packaging.DebControl(f, info.Size())
	if err != nil {
		return nil, err
	}
	unpacked, err := repoindex.Unpack(strings.Replace(name, ".tar", "", 1), member)
	if err != nil {
		return nil, err
	}
	text, err := readMetadata(unpacked, "control")
	return lint.InControl(text), err
}

// findFaults reads the raw .PKGINFO, because [pacman.describe] drops white space that
// matters to pacman.
func (p pacman) findFaults(f *os.File) ([]lint.Fault, error) {
	unpacked, err := repoindex.UnpackDatabase(f) // Packages have the same compressions.
	if err != nil {
		return nil, err
	}
	text, err := readMetadata(unpacked, ".PKGINFO")
	return lint.InPackageInfo(text), err
}

// findFaults returns no faults, because [rpm.newEntry] has already rejected packages that
// clients cannot read. See also [CheckDependencies].
func (rpm) findFaults(*os.File) ([]lint.Fault, error) { return nil, nil }

// readMetadata returns up to maxMetadata bytes of the file name at the top of a tar
// archive.
func readMetadata(archive io.Reader, name string) (string, error) {
	for members := tar.NewReader(archive); ; {
		h, err := members.Next()
		if err != nil {
			return "", fmt.Errorf("looking for %s: %w", name, err)
		}
		if path.Clean("/"+h.Name) == "/"+name {
			text, err := io.ReadAll(io.LimitReader(members, maxMetadata))
			return string(text), err
		}
	}
}
