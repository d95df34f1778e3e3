package verify

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// ApprovedEvidenceOf returns the path of the evidence for the approved file at path. Both
// files are in the same directory.
func ApprovedEvidenceOf(path string) string { return path + indexformat.EvidenceEnding }

// TagEvidence returns the name of the file with the evidence of an approved tag.
func TagEvidence(tag string) string {
	return strings.ReplaceAll(tag, "/", "_") + indexformat.EvidenceEnding
}

// ErrNoEvidence means that the user named no evidence file, and none was found.
var ErrNoEvidence = errors.New("name a file and its evidence; get the evidence with reprosign wait --evidence, or from the page of the release or approval")

// EvidenceBeside returns the path of the evidence for the file at path. That is
// PATH.evidence.json if it exists. Otherwise it is the evidence file of a release in the
// same directory that lists name, as [evidenceListing] selects it. It fails if there is no
// such file, or more than one.
//
// An empty name defaults to the base name of path. The evidence is not verified.
func EvidenceBeside(path, name string) (string, error) {
	own := ApprovedEvidenceOf(path)
	if _, err := os.Stat(own); err == nil {
		return own, nil
	}
	name = cmp.Or(name, filepath.Base(path))
	switch found := evidenceListing(path, name); len(found) {
	case 0:
		return "", failure.Usagef("%w; there is no %s, and no readable RELEASE%s beside the file lists its name", ErrNoEvidence, own, indexformat.EvidenceEnding)
	case 1:
		return found[0], nil
	default:
		return "", failure.Usagef("several releases have a file %s; pass the right evidence file as the last argument: %s", name, strings.Join(found, ", "))
	}
}

// evidenceListing returns the paths of the files RELEASE.evidence.json and
// RELEASE.rpm-evidence.json in file's directory that list an artifact called name. It skips
// unreadable files. If several match, it prefers releases with file's digest. It then
// prefers releases that also have a derived value for the artifact: the part of an rpm
// package or EFI program that an embedded signature covers.
func evidenceListing(file, name string) (paths []string) {
	digests := map[string]attest.Digest{}
	hasDerivedValue := map[string]bool{}
	isListed := map[attest.Digest]bool{} // one file per release; RELEASE.evidence.json sorts first and wins
	dir := filepath.Dir(file)
	// an unreadable directory has no evidence
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		release, ok := ReleaseOfEvidence(e.Name())
		if !ok || !e.Type().IsRegular() || isListed[release] {
			continue
		}
		path := filepath.Join(dir, e.Name())
		b, err := ReadBundle(path)
		if err != nil {
			continue
		}
		a, ok := b.Artifacts.Find(cmp.Or(findName(b.Artifacts, func(a attest.Artifact) string { return a.Name }, name), name))
		if !ok {
			continue
		}
		paths = append(paths, path)
		isListed[release] = true
		digests[path] = a.SHA256
		// A derived value is listed as an artifact with the name FILE/DERIVATION.
		hasDerivedValue[path] = slices.ContainsFunc(b.Artifacts, func(v attest.Artifact) bool { return v.Name == v.Derivation().NameFor(a.Name) })
	}
	if len(paths) > 1 && !userfile.IsPiped(file) {
		digest, _ := userfile.Digest(file) // if it fails, no release is preferred
		paths = prefer(paths, func(path string) bool { return digests[path] == digest })
	}
	return prefer(paths, func(path string) bool { return hasDerivedValue[path] })
}

// prefer returns the elements of all that satisfy better, or all of them if none does. It
// may modify all.
func prefer[T any](all []T, better func(T) bool) []T {
	if !slices.ContainsFunc(all, better) {
		return all
	}
	return slices.DeleteFunc(all, func(v T) bool { return !better(v) })
}

// DetachedBeside returns those of PATH.asc and PATH.sig whose content is exactly one of b's
// signatures over artifact, or all of them concatenated.
func DetachedBeside(path, artifact string, b *evidence.Bundle) (paths []string) {
	for _, ending := range []string{ArmoredEnding, BinaryEnding} {
		if info, err := os.Stat(path + ending); err != nil || !info.Mode().IsRegular() {
			continue
		}
		if data, err := userfile.ReadFile(path+ending, maxSignatureFile); err == nil && isSignatureOver(b.Signatures, artifact, ending, data) {
			paths = append(paths, path+ending)
		}
	}
	return paths
}
