package download

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/derive"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

var errContentMismatch = errors.New("the content is not what was decided")

// outDir writes one verified release into a directory, which other releases and other processes
// may share: each artifact, its signatures, and the evidence.
type outDir struct {
	path      string
	report    *evidence.Report
	artifacts attest.Artifacts
	sidecars  []export.File   // files to write beside the artifacts: signatures, then evidence
	attached  map[string]bool // names of the artifacts on disk that have embedded signatures
	progress  publisher.Progress
	temporary bool // the directory is not the user's, so advice must not tell them to put files there
}

// openOutDir prepares to write the release r to options.Dir. It creates the directory, and
// removes the partial files of interrupted commands.
func openOutDir(options Options, r Verified, progress publisher.Progress) (*outDir, error) {
	bundle, err := evidence.Parse(r.Bundle)
	if err != nil {
		return nil, err
	}
	o := &outDir{path: options.Dir, report: r.Report, artifacts: bundle.Artifacts.Files(), attached: map[string]bool{}, progress: progress}
	if o.sidecars, err = signatureFiles(bundle, r.Preferred, options.BinarySignatures); err != nil {
		return nil, err
	}
	evidenceFile, err := evidenceFileOf(bundle)
	if err != nil {
		return nil, err
	}
	o.sidecars = append(o.sidecars, evidenceFile)
	const dirMode = 0o755
	if err := os.MkdirAll(o.path, dirMode); err != nil {
		return nil, fmt.Errorf("creating the directory: %w", err)
	}
	return o, durable.RemovePartial(o.path)
}

// evidenceFileOf returns b as the file RELEASE.evidence.json.
func evidenceFileOf(b *evidence.Bundle) (export.File, error) {
	data, err := b.Encode()
	return export.File{Name: b.Opening.Digest().String() + indexformat.EvidenceEnding, Data: data}, err
}

// signatureFiles returns NAME.asc for each artifact that has a signature, and also NAME.sig
// if it is a pacman package or binary is set. It fails if an artifact has the name of such
// a file.
func signatureFiles(b *evidence.Bundle, preferred []string, binary bool) ([]export.File, error) {
	taken := map[string]bool{}
	var files []export.File
	chosen := export.Signatures(b, preferred)
	for _, a := range b.Artifacts.Files() {
		name := artifactname.Short(a.Name)
		taken[name] = true
		signature := chosen[a.Name]
		if signature == nil {
			continue
		}
		if binary || a.Kind == packaging.Pacman {
			files = append(files, export.File{Name: name + ".sig", Data: signature})
		}
		files = append(files, export.File{Name: name + ".asc", Data: openpgp.Armor(signature)})
	}
	for _, f := range files {
		if taken[f.Name] {
			return nil, failure.Advise(fmt.Errorf("the release has a file %s, which is also the name of another file's signature", f.Name),
				"leave signatures out of the build's outputs, and submit it again")
		}
	}
	return files, nil
}

// missingArtifacts returns the artifacts that are not in the directory yet. It fails if an
// unrelated file has the name of an artifact or a sidecar, so that the conflict is detected
// before a long download.
func (o *outDir) missingArtifacts() (missing []attest.Artifact, err error) {
	for _, a := range o.artifacts {
		there, err := o.hasArtifact(a)
		if err != nil {
			return nil, err
		}
		if !there {
			missing = append(missing, a)
		}
	}
	for _, f := range o.sidecars {
		if _, _, err := o.compareSidecar(f); err != nil {
			return nil, err
		}
	}
	return missing, nil
}

// hasArtifact reports whether the directory already has a, possibly with embedded
// signatures. It returns an error if a different file has that name. For a file with
// embedded signatures it also updates o; see [outDir.keepAttached].
func (o *outDir) hasArtifact(a attest.Artifact) (bool, error) {
	path := filepath.Join(o.path, artifactname.Short(a.Name))
	if there, err := isFile(path); err != nil || !there {
		return false, err
	}
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	o.progress.Activityf("checking %s", path)
	if err := o.checkArtifact(a, f, path); errors.Is(err, errContentMismatch) {
		return true, o.keepAttached(a, f)
	} else if err != nil {
		return false, err
	}
	return true, nil
}

// keepAttached accepts f in place of a if f differs only by embedded signatures of this
// release, and returns an error otherwise. It drops the artifact's detached signatures from
// o.sidecars, because they would not be valid for f.
func (o *outDir) keepAttached(a attest.Artifact, f *os.File) error {
	file, err := derive.ReadSigned(f)
	if err == nil {
		_, err = file.Check(o.report, a.Name)
	}
	if err != nil {
		return fileExistsError(f.Name())
	}
	o.attached[a.Name] = true
	name := artifactname.Short(a.Name)
	o.sidecars = slices.DeleteFunc(o.sidecars, func(f export.File) bool { return f.Name == name+".asc" || f.Name == name+".sig" })
	return nil
}

// checkArtifact reads content, and verifies it against the decision about a and its
// signatures. It returns [errContentMismatch] if the digest differs. To tell that from a
// wrong signature, it hashes the file at path, which must by then hold the bytes that were
// read.
func (o *outDir) checkArtifact(a attest.Artifact, content io.Reader, path string) error {
	_, err := o.report.CheckFile(a.Name, content)
	if errors.Is(err, evidence.ErrNotVerified) {
		// If the digest matches, a signature is wrong.
		if digest, _ := userfile.Digest(path); digest != a.SHA256 {
			return errContentMismatch
		}
	}
	return err
}

// isFile reports whether a regular file exists at path. It returns an error if path is
// anything else, such as a symlink.
func isFile(path string) (bool, error) {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err == nil && !info.Mode().IsRegular():
		return false, fileExistsError(path)
	}
	return err == nil, err
}

func fileExistsError(path string) error {
	return failure.Advise(fmt.Errorf("%s exists, is not the file of this release, and is not replaced", path), "remove it, or choose another directory with --out")
}

// compareSidecar reports whether the signature or evidence file f exists in the directory,
// and whether it is outdated and must be replaced. Evidence that differs only by an added
// proof is up to date. A different file counts as outdated only if an earlier download may
// have written it. Any other content is an error.
func (o *outDir) compareSidecar(f export.File) (there, outdated bool, err error) {
	path := filepath.Join(o.path, f.Name)
	if there, err := isFile(path); err != nil || !there {
		return false, false, err
	}
	old, err := userfile.ReadFile(path, evidence.MaxBundle)
	switch {
	case err != nil:
		return false, false, err
	case bytes.Equal(old, f.Data) || bytes.Equal(withoutProof(old), f.Data):
		return true, false, nil
	case hasOnlyDecisionSignatures(old) || isEvidenceOf(old, o.report.Release):
		return true, true, nil
	}
	return false, false, fileExistsError(path)
}

// hasOnlyDecisionSignatures reports whether data consists of OpenPGP signatures that each
// name a decision, as the signer's signatures do.
func hasOnlyDecisionSignatures(data []byte) bool {
	data, err := openpgp.ReadSignature(data)
	if err != nil {
		return false
	}
	packets, err := openpgp.SplitSignatures(data)
	return err == nil && !slices.ContainsFunc(packets, func(p []byte) bool { _, err := evidence.DecisionNamed(p); return err != nil })
}

func isEvidenceOf(data []byte, release attest.Digest) bool {
	b, err := evidence.Parse(data)
	return err == nil && b.Opening.Digest() == release
}

// putArtifact verifies content, and stores it as the artifact a. It returns
// [errContentMismatch] if content does not have the digest of a.
func (o *outDir) putArtifact(a attest.Artifact, content io.Reader) error {
	mode := fs.FileMode(userfile.Mode)
	if a.Kind == packaging.Executable {
		mode = 0o755
	}
	return o.writeFile(artifactname.Short(a.Name), mode, func(f *os.File) error {
		if err := o.checkArtifact(a, io.TeeReader(content, f), f.Name()); err != nil {
			return err
		}
		_, err := o.hasArtifact(a) // another command may have written it meanwhile
		return err
	})
}

// finish writes the signatures and the evidence, and returns the paths of the artifacts.
func (o *outDir) finish() (paths []string, err error) {
	for _, f := range o.sidecars {
		there, outdated, err := o.compareSidecar(f)
		if err == nil && (!there || outdated) {
			err = o.writeFile(f.Name, userfile.Mode, func(to *os.File) error { _, err := to.Write(f.Data); return err })
		}
		if err != nil {
			return nil, err
		}
		if outdated {
			o.progress.Notef("%s was from an earlier download, and is replaced", filepath.Join(o.path, f.Name))
		}
	}
	for _, a := range o.artifacts {
		path := filepath.Join(o.path, artifactname.Short(a.Name))
		paths = append(paths, path)
		// Hint at reprosign attach if the release has a signature to embed in this file,
		// the file lacks it, and reprosign publish will not embed it either.
		if !o.attached[a.Name] && derive.HasSignatureFor(o.report, a.Name) && !o.isSignedByPublish(a) {
			o.progress.Hintf("rpm and firmware read only a signature inside the file; before you publish it, run: reprosign attach %s", path)
		}
	}
	return paths, durable.SyncDirectory(o.path)
}

// isSignedByPublish reports whether a is an rpm package whose suite has an rpm index.
// reprosign publish embeds the signature in such a package, so the user need not attach it.
func (o *outDir) isSignedByPublish(a attest.Artifact) bool {
	indexes := signindex.TargetsOf(&o.report.Policy.Policy, policy.IndexRPM).Filter(signindex.Name{Suite: o.report.Request.Suite}.Matches)
	return filepath.Ext(a.Name) == ".rpm" && len(indexes) > 0
}

// writeFile writes the file name atomically: the file appears only after fill has succeeded
// and the content is on disk.
func (o *outDir) writeFile(name string, mode fs.FileMode, fill func(*os.File) error) error {
	err := durable.File{Path: filepath.Join(o.path, name), Fill: fill, Mode: mode}.Write()
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return failure.Advise(err, "make room on the disk of %s, and run the command again: it keeps the complete files", o.path)
	}
	return err
}

// SaveEvidence writes the encoded evidence of a release to dir, which it creates if needed. It
// keeps an existing file that equals the evidence, or that only adds a proof to it (see
// [publisher.NewestTrust.AddProof]). It replaces a file that differs only in its proof, or in
// being reduced, and does not overwrite any other file.
func SaveEvidence(dir string, encoded []byte) error {
	const dirMode = 0o755
	if err := os.MkdirAll(dir, dirMode); err != nil {
		return fmt.Errorf("creating the directory for evidence: %w", err)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return fmt.Errorf("opening the directory for evidence: %w", err)
	}
	defer root.Close()
	bundle, err := evidence.Parse(encoded)
	if err != nil {
		return err
	}
	f, err := evidenceFileOf(bundle)
	if err != nil {
		return err
	}
	old, _ := root.ReadFile(f.Name) // WriteIn reports a file that exists and is unreadable.
	if bytes.Equal(old, f.Data) || bytes.Equal(withoutProof(old), f.Data) {
		return nil
	}
	stored, err := evidence.Parse(old)
	replace := err == nil && (bytes.Equal(withoutProof(old), withoutProof(f.Data)) || evidencefile.ReducesTo(bundle, stored))
	return userfile.WriteIn(root, f.Name, f.Data, replace)
}

// withoutProof returns the evidence in data without its proof, which is how the coordinator
// stores it. If data is not evidence, it is returned unchanged.
func withoutProof(data []byte) []byte {
	f, err := evidencefile.Parse(data)
	if err != nil {
		return data
	}
	stored, err := f.SetProof(nil)
	if err != nil {
		return data
	}
	return stored
}
