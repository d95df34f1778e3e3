package packaging

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/deb822"
)

// MaxDSC is the size limit of a .dsc file in bytes.
const MaxDSC = 1 << 20

// SourcePackage holds the contents of a Debian source package's .dsc file.
type SourcePackage struct {
	Name    string
	Version string
	// Architectures are those that the source can be built for, with wildcards such as any.
	Architectures []string
	// Files lists the name, size and digest of each file of the source package, sorted by
	// name.
	Files []attest.Source
}

// ReadDSC parses a .dsc file. It does not verify the file's signature. If data is a
// .changes or .buildinfo file instead, the error points that out.
func ReadDSC(data []byte) (SourcePackage, error) {
	if len(data) > MaxDSC {
		return SourcePackage{}, fmt.Errorf("%d bytes are too many for a .dsc, at most %d allowed", len(data), MaxDSC)
	}
	p, err := deb822.Only(bytes.NewReader(data))
	if err != nil {
		return SourcePackage{}, fmt.Errorf("not a .dsc: %w", err)
	}
	switch {
	case p.Has("Changes") || p.Has("Distribution"):
		return SourcePackage{}, errors.New("this is a .changes file, which lists what was built; give the .dsc")
	case p.Has("Installed-Build-Depends") || p.Has("Build-Architecture"):
		return SourcePackage{}, errors.New("this is a .buildinfo file, which describes a build; give the .dsc")
	}
	s := SourcePackage{Name: p.Get("Source"), Version: p.Get("Version"), Architectures: strings.Fields(p.Get("Architecture"))}
	for _, name := range []string{"Source", "Version", "Architecture"} {
		if p.Get(name) == "" {
			return SourcePackage{}, fmt.Errorf("not a .dsc: it has no field %s", name)
		}
	}
	s.Files, err = ReadChecksums(p.Get("Checksums-Sha256"))
	return s, err
}

// ReadChecksums parses the value of a control file's Checksums-Sha256 field, in which each
// line has a digest, a size and a file name. It returns the files sorted by name.
func ReadChecksums(field string) ([]attest.Source, error) {
	var files []attest.Source
	for line := range strings.Lines(field) {
		f := strings.Fields(line)
		if len(f) != 3 {
			return nil, fmt.Errorf("Checksums-Sha256: %.80q is not digest, size and name", line)
		}
		digest, err := attest.ParseDigest(f[0])
		if err != nil {
			return nil, fmt.Errorf("Checksums-Sha256: %w", err)
		}
		size, err := strconv.ParseInt(f[1], 10, 64)
		if err != nil || size < 0 {
			return nil, fmt.Errorf("Checksums-Sha256: %.80q is not a size", f[1])
		}
		if err := attest.CheckArtifactName(f[2]); err != nil {
			return nil, fmt.Errorf("Checksums-Sha256: %w", err)
		}
		files = append(files, attest.Source{Name: f[2], SHA256: digest, Size: size})
	}
	if len(files) == 0 {
		return nil, errors.New("it lists no files under Checksums-Sha256")
	}
	slices.SortFunc(files, func(a, b attest.Source) int { return strings.Compare(a.Name, b.Name) })
	return files, nil
}

// Check returns a *[Contradiction] if name or version differ from the request, or if the
// source cannot be built for the requested architecture.
func (s SourcePackage) Check(fileName string, request attest.Request) error {
	contradiction := func(what, requested, found string) error {
		return &Contradiction{File: fileName, What: what, Requested: requested, Found: found}
	}
	if s.Name != request.Source {
		return contradiction("source", request.Source, s.Name)
	}
	if s.Version != request.Version {
		return contradiction("version", request.Version, s.Version)
	}
	architecture := Architecture(request.Architecture)
	// Architecture-independent packages can be built on any architecture.
	fits := func(entry string) bool { return entry == Independent || Covers(entry, architecture) }
	if !slices.ContainsFunc(s.Architectures, fits) {
		return contradiction("architecture", request.Architecture, strings.Join(s.Architectures, " "))
	}
	return nil
}
