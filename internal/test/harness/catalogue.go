package harness

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/derive"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// packagesOfSource is the maximum number of packages in a generated release. It is more
// than most real sources build, so that a large repository needs fewer releases.
const packagesOfSource = 20

// PackageRelease is a version of a source, with the paths of its packages.
type PackageRelease struct {
	Source, Version string
	Files           []string
}

// WriteCatalogue writes the given number of deb packages, all at version, into dir, and
// returns them grouped into releases. The packages come in pairs: NAME for amd64 depends on
// the same version of NAME-data for all. The first package and its source are named hello.
// Each package installs the file /usr/share/NAME.version, which contains the version.
func WriteCatalogue(t *testing.T, dir, version string, packages int) []PackageRelease {
	t.Helper()
	return writeReleases(version, packages, func(r *PackageRelease, name string, isData bool) {
		if isData {
			r.writeDeb(t, dir, name+"-data", packaging.Independent, "")
		} else {
			r.writeDeb(t, dir, name, "amd64", fmt.Sprintf("Depends: %s-data (= %s)\n", name, version))
		}
	})
}

// writeReleases calls write for each of the given number of packages, and groups them into
// releases. isData is set for the second package of each pair.
func writeReleases(version string, packages int, write func(r *PackageRelease, name string, isData bool)) []PackageRelease {
	var releases []PackageRelease
	for i := range packages {
		name := fmt.Sprint("tool", i/2)
		if i < 2 {
			name = "hello"
		}
		if i%packagesOfSource == 0 {
			releases = append(releases, PackageRelease{Source: name, Version: version})
		}
		write(&releases[len(releases)-1], name, i%2 == 1)
	}
	return releases
}

// writeDeb writes a package into dir and adds it to r. It assembles the archive itself,
// because dpkg-deb would take half a minute for thousands of packages.
func (r *PackageRelease) writeDeb(t *testing.T, dir, name, architecture, relations string) {
	t.Helper()
	control := fmt.Sprintf("Package: %s\nSource: %s\nVersion: %s\nArchitecture: %s\nMaintainer: A Person <person@example.org>\n%sDescription: %[1]s, a part of %[2]s\n",
		name, r.Source, r.Version, architecture, relations)
	deb := bytes.NewBufferString("!<arch>\n")
	addMember := func(name string, data []byte) {
		// An ar header has the name, time, owner, group, mode and size. The data is padded
		// to an even length.
		fmt.Fprintf(deb, "%-16s%-12d%-6d%-6d%-8d%-10d`\n%s%s", name, 0, 0, 0, 100644, len(data), data, strings.Repeat("\n", len(data)%2))
	}
	addMember("debian-binary", []byte("2.0\n"))
	addMember("control.tar.gz", packFile(t, "./control", control))
	addMember("data.tar.gz", packFile(t, "./usr/share/"+name+".version", r.Version, "./usr/", "./usr/share/"))
	path := filepath.Join(dir, name+"_"+r.Version+"_"+architecture+".deb")
	testkit.Check(t, os.WriteFile(path, deb.Bytes(), 0o644))
	r.Files = append(r.Files, path)
}

// packFile returns a tar.gz archive with some directories and one file.
func packFile(t *testing.T, name, content string, directories ...string) []byte {
	t.Helper()
	var packed bytes.Buffer
	compressor := testkit.Must(gzip.NewWriterLevel(&packed, gzip.BestSpeed))
	archive := tar.NewWriter(compressor)
	for _, dir := range directories {
		testkit.Check(t, archive.WriteHeader(&tar.Header{Name: dir, Typeflag: tar.TypeDir, Mode: 0o755}))
	}
	testkit.Check(t, archive.WriteHeader(&tar.Header{Name: name, Size: int64(len(content)), Mode: 0o644}))
	_, err := archive.Write([]byte(content))
	testkit.Check(t, err, archive.Close(), compressor.Close())
	return packed.Bytes()
}

// WriteRPMCatalogue is [WriteCatalogue] for rpm packages.
func WriteRPMCatalogue(t *testing.T, dir, version string, packages int) []PackageRelease {
	t.Helper()
	// These are rpm's tags REQUIRENAME, REQUIREVERSION and REQUIREFLAGS, and its flag
	// RPMSENSE_EQUAL.
	const requiredNames, requiredVersions, requiredFlags, isEqual = 1049, 1050, 1048, 8
	return writeReleases(version, packages, func(r *PackageRelease, name string, isData bool) {
		p := rpmtest.Package{Name: name + "-data", Version: version, Source: r.Source}
		if !isData {
			p.Tags = map[uint32]any{requiredNames: []string{p.Name}, requiredVersions: []string{version}, requiredFlags: []uint32{isEqual}}
			p.Name = name
			p.Architecture = "x86_64"
		}
		p.Files = map[string]string{"/usr/share/" + p.Name + ".version": version}
		path := filepath.Join(dir, p.FileName())
		testkit.Check(t, os.WriteFile(path, rpmtest.Pack(p), 0o644))
		r.Files = append(r.Files, path)
	})
}

// RebuildPackages submits r, casts the votes of all rebuilders for its packages, and
// returns the release id. The votes include the relations of each deb and the header of
// each rpm. It does not wait for the decision.
func (h *Installation) RebuildPackages(t *testing.T, r PackageRelease) attest.Digest {
	t.Helper()
	states := map[attest.Artifact]attest.State{}
	for _, path := range r.Files {
		kind, derivation := packaging.Deb, attest.DeriveRelations
		if filepath.Ext(path) == ".rpm" {
			kind = packaging.RPM
			derivation = attest.DeriveRPMHeader
		}
		content := bytes.NewReader(testkit.Must(os.ReadFile(path)))
		file, state, err := attest.HashArtifact(content, filepath.Base(path), kind)
		testkit.Check(t, err)
		states[file] = state
		derived, state, err := derivation.Hash(testkit.Must(derive.Value(derivation, content, file)), file.Name)
		testkit.Check(t, err)
		states[derived] = state
	}
	return h.RebuildArtifacts(t, r.Source, r.Version, states)
}

// RebuildArtifacts submits a release, casts the votes of all rebuilders for the artifacts
// in states, and returns the release id. states holds each artifact's hash state. If
// artifacts are derived values, which rebuilders compute from a file (such as an rpm
// header), the recipe requests them.
func (h *Installation) RebuildArtifacts(t *testing.T, source, version string, states map[attest.Artifact]attest.State) attest.Digest {
	t.Helper()
	built := Built{Artifacts: slices.SortedFunc(maps.Keys(states), func(a, b attest.Artifact) int { return strings.Compare(a.Name, b.Name) })}
	derivations := map[attest.Derivation]bool{}
	for _, a := range built.Artifacts {
		built.States = append(built.States, states[a])
		if _, d := attest.SplitDerived(a.Name); d != "" {
			derivations[d] = true
		}
	}
	request := testkit.Must(attest.ParseRequest(h.Request(t, version, nil).Request.Payload))
	request.Source = source
	request.Recipe = request.Recipe.WithDerivations(slices.Sorted(maps.Keys(derivations))...)
	release := h.Submit(t, bus.SubmitRequest{Request: testkit.Must(request.Seal(h.Publisher))})
	h.VoteAll(t, release, built)
	return release
}
