package verify

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// ApprovedEvidenceOf returns where the evidence of an approved file is kept: beside it.
func ApprovedEvidenceOf(path string) string { return path + indexformat.EvidenceEnding }

// TagEvidence returns the name of the file with the evidence of an approved tag.
func TagEvidence(tag string) string {
	return strings.ReplaceAll(tag, "/", "_") + indexformat.EvidenceEnding
}

// ErrNoEvidence says that no evidence was named, and none was found.
var ErrNoEvidence = errors.New("name a file and its evidence; get the evidence with reprosign wait --evidence, or from the page of the release or approval")

// EvidenceBeside returns the path of FILE.evidence.json, or else of the one RELEASE.evidence.json in
// the file's directory that lists its name. An empty name means the file's own. Nothing is verified.
func EvidenceBeside(path, name string) (string, error) {
	own := ApprovedEvidenceOf(path)
	if _, err := os.Stat(own); err == nil {
		return own, nil
	}
	name = cmp.Or(name, filepath.Base(path))
	switch found := evidenceListing(filepath.Dir(path), name); len(found) {
	case 0:
		return "", failure.Usagef("%w; there is no %s, and no readable RELEASE%s beside the file lists its name", ErrNoEvidence, own, indexformat.EvidenceEnding)
	case 1:
		return found[0], nil
	default:
		return "", failure.Usagef("several releases have a file %s; name the evidence of one after the file: %s", name, strings.Join(found, ", "))
	}
}

// evidenceListing returns the files RELEASE.evidence.json in a directory that list a name. It skips
// what it cannot read. A release that has added a derived value to the file stands for those without one.
func evidenceListing(dir, name string) (paths []string) {
	var withValue []string
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		release, ok := strings.CutSuffix(e.Name(), indexformat.EvidenceEnding)
		if _, err := attest.ParseDigest(release); err != nil || !ok || !e.Type().IsRegular() {
			continue
		}
		path := filepath.Join(dir, e.Name())
		b, err := ReadBundle(path)
		if err != nil {
			continue
		}
		for _, a := range b.Artifacts {
			if a.Name == name {
				paths = append(paths, path)
			} else if file, _ := attest.SplitDerived(a.Name); file == name {
				withValue = append(withValue, path)
			}
		}
	}
	if withValue != nil {
		return withValue
	}
	return paths
}

// DetachedBeside returns those of PATH.asc and PATH.sig that hold only signatures which a bundle has
// over an artifact.
func DetachedBeside(path, artifact string, b *evidence.Bundle) (paths []string) {
	for _, ending := range []string{ArmoredEnding, BinaryEnding} {
		if info, err := os.Stat(path + ending); err != nil || !info.Mode().IsRegular() {
			continue
		}
		if data, err := userfile.ReadFile(path+ending, maxSignatureFile); err == nil && isAmong(b.Signatures, artifact, ending, data) {
			paths = append(paths, path+ending)
		}
	}
	return paths
}
