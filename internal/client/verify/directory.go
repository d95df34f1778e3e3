package verify

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// File name extensions of detached signatures.
const (
	ArmoredEnding = ".asc"
	BinaryEnding  = ".sig"
)

// Directory verifies every file in and below dir, so that a publisher can check a directory
// before uploading it. The directory passes only if it has at least one artifact, and each
// file is one of these:
//
//   - an artifact, with the name and bytes of a signed release whose evidence is in the
//     directory, and with NAME.asc beside it;
//   - NAME.asc or NAME.sig beside such an artifact, with its signatures from the evidence;
//   - such an artifact (an rpm package or an EFI program) with signatures from the evidence
//     embedded in it, and without NAME.asc and NAME.sig;
//   - valid evidence (*.evidence.json or *.rpm-evidence.json) of a release that meets want
//     and has at least one artifact in the directory;
//   - if approvals.Accept is set: a file that people approved instead of rebuilding it,
//     with NAME.asc and NAME.evidence.json beside it, or that file's signature or evidence.
//     The approved file counts as an artifact.
//
// Directory returns an error only if dir cannot be listed; verification failures are
// reported in the [Gate].
func Directory(dir string, trust evidence.Trust, want Expected, approvals Approvals) (*Gate, error) {
	d := newDirectory(dir)
	if err := d.list(); err != nil {
		return nil, err
	}
	return d.check(trust, want, approvals), nil
}

// check classifies and verifies the files that were added to d, and returns the results.
func (d *directory) check(trust evidence.Trust, want Expected, approvals Approvals) *Gate {
	// An artifact may have any name, even the name of a signature or of an evidence file. So check
	// reads the evidence first, and the evidence then decides what each file is.
	d.batch = evidence.NewBatch(trust)
	for _, f := range d.gate.Files {
		// An empty Kind means that the file is not classified yet.
		if f.Kind == "" && isEvidenceName(f.Path) {
			d.readEvidence(f, trust, want)
		}
	}
	for _, f := range d.gate.Files {
		// A file that a release names is an artifact, even if it was just read as evidence.
		// So far, KindOther marks only the files that are unreadable or not regular.
		if f.Kind != KindOther && len(d.releasesNaming(f)) > 0 {
			f.Kind = KindArtifact
		}
	}
	// Classify all approved files before checking any. Checking a file also classifies the
	// unclassified NAME.asc and NAME.sig beside it as its signatures.
	for _, a := range d.gate.Approvals {
		a.file.Kind = KindApproved
	}
	for _, a := range d.gate.Approvals {
		a.file.err = adviseOnFile(d.checkApproved(a, want, approvals))
	}
	for _, f := range d.gate.Files {
		if f.Kind == KindArtifact {
			f.err = adviseOnFile(d.checkArtifact(f))
		}
	}
	for _, f := range d.gate.Files {
		// No evidence accounts for a file that is still unclassified, so it fails.
		if f.Kind == "" {
			f.err = d.explainUnknown(f)
			f.Kind = KindOther
		}
	}
	for _, r := range d.gate.Releases {
		d.findMissing(r)
	}
	d.gate.finalize(d.path)
	return d.gate
}

// directory holds the state of one call of [Directory].
type directory struct {
	path        string
	entries     map[string]*GateFile      // keyed by relative path
	byAssetName map[string][]*GateRelease // keyed by the [AssetName] of each of a release's files
	gate        *Gate
	batch       *evidence.Batch
}

func newDirectory(path string) *directory {
	return &directory{path: path, entries: map[string]*GateFile{}, byAssetName: map[string][]*GateRelease{}, gate: &Gate{Releases: []*GateRelease{}, Files: []*GateFile{}}}
}

func (d *directory) pathOf(f *GateFile) string { return filepath.Join(d.path, f.name) }

func refusedf(format string, args ...any) error {
	return failure.Newf(failure.Unverified, format, args...)
}

// list adds all files below the directory to d. It does not follow symlinks below the
// directory.
func (d *directory) list() error {
	if _, err := os.ReadDir(d.path); err != nil {
		return fmt.Errorf("listing the files to verify: %w", err)
	}
	return filepath.WalkDir(d.path+string(filepath.Separator), func(filePath string, entry fs.DirEntry, readErr error) error {
		if readErr == nil && entry.IsDir() {
			return nil
		}
		return d.add(filePath, entry, readErr)
	})
}

// add records the file at filePath. It records the file as failed if readErr is not nil, or
// if the file is not regular. A regular file is left unclassified, with an empty Kind.
func (d *directory) add(filePath string, entry fs.DirEntry, readErr error) error {
	name, err := filepath.Rel(d.path, filePath)
	if err != nil {
		return err
	}
	f := &GateFile{Path: words.Plain(name), name: name}
	switch {
	case readErr != nil:
		f.Kind = KindOther
		f.err = readErr
	case entry.Type()&fs.ModeSymlink != 0:
		f.Kind = KindOther
		f.err = failure.Advise(refusedf("it is a symbolic link"), "remove it, or replace it by the file")
	case !entry.Type().IsRegular():
		f.Kind = KindOther
		f.err = refusedf("it is not a regular file")
	}
	d.entries[name] = f
	d.gate.Files = append(d.gate.Files, f)
	return nil
}

// readEvidence verifies the evidence file f, and adds its release or approval to the gate.
// It stores any error in f.err.
func (d *directory) readEvidence(f *GateFile, trust evidence.Trust, want Expected) {
	f.Kind = KindEvidence
	data, err := ReadEvidence(d.pathOf(f))
	if err != nil {
		f.err = err
		return
	}
	if evidence.IsApproved(data) {
		f.err = d.readApproved(f, data, trust)
		return
	}
	bundle, err := parseBundle(d.pathOf(f), data)
	if err != nil {
		f.err = err
		return
	}
	report, err := d.batch.Verify(bundle)
	if err != nil {
		f.err = Explain(err)
		return
	}
	r := releaseOf(report)
	r.file = f
	r.signatures = bundle.Signatures
	r.unexpected = adviseOnce(want.CheckRelease(report), "remove the files of other releases")
	f.Release = r.Release
	f.err = r.unexpected
	d.gate.Releases = append(d.gate.Releases, r)
	for _, a := range report.Decision.Files() {
		name := AssetName(a.Name)
		d.byAssetName[name] = append(d.byAssetName[name], r)
	}
}

// releasesNaming returns the releases that have an artifact with f's base name. Two
// versions may contain the same file, so the likeliest come first: the releases that meet
// the user's [Expected] and whose evidence is beside f, then the others that meet it, then
// the rest.
func (d *directory) releasesNaming(f *GateFile) []*GateRelease {
	var beside, expected, others []*GateRelease
	for _, r := range d.byAssetName[AssetName(path.Base(f.name))] {
		switch {
		case !hasArtifact(r.report, path.Base(f.name)):
		case r.unexpected == nil && path.Dir(r.file.name) == path.Dir(f.name):
			beside = append(beside, r)
		case r.unexpected == nil:
			expected = append(expected, r)
		default:
			others = append(others, r)
		}
	}
	return slices.Concat(beside, expected, others)
}

// checkArtifact verifies f, whose name occurs in at least one release. It also checks the
// detached signatures beside f, and stores their errors in their own entries.
func (d *directory) checkArtifact(f *GateFile) error {
	name := path.Base(f.name)
	releases := d.releasesNaming(f)
	// Several releases may have this name, with different bytes or signatures. Take the
	// release whose evidence contains NAME.asc, or else one that the file verifies against.
	r, armored := d.checkSignature(f, ArmoredEnding, releases)
	if r == nil {
		r = d.matchingRelease(f, releases)
	}
	_, binary := d.checkSignature(f, BinaryEnding, []*GateRelease{r})
	f.Release = r.Release
	if r.unexpected != nil {
		return r.unexpected
	}
	var result Result
	if err := result.checkArtifact(r.report, d.pathOf(f), name); err != nil {
		return err
	}
	f.Artifact = result.Artifact
	f.Comparison = result.Comparison
	f.Signatures = result.Signatures
	f.Caveats = result.Caveats
	f.Attached = result.Attached
	// A file with embedded signatures must have no detached signature. Any other file must
	// have NAME.asc.
	if f.Attached != "" {
		for _, detached := range []*GateFile{armored, binary} {
			if detached != nil && detached.Kind == KindSignature {
				detached.err = failure.Advise(errDetached(name), "remove the detached signature")
			}
		}
		return nil
	}
	return checkHasArmored(f, armored, fmt.Sprintf("reprosign fetch %v --out %s writes it", r.Release, filepath.Dir(d.pathOf(f))))
}

// matchingRelease returns the first of releases against which f verifies, or releases[0] if
// there is none. It is used when no armored signature identifies f's release.
func (d *directory) matchingRelease(f *GateFile, releases []*GateRelease) *GateRelease {
	if len(releases) > 1 {
		for _, r := range releases {
			if File(r.report, d.pathOf(f)) == nil {
				return r
			}
		}
	}
	return releases[0]
}

// checkHasArmored returns an error if armored, the entry for the NAME.asc beside signed, is
// nil or is not classified as a signature. remedy tells the user how to get the signature.
func checkHasArmored(signed, armored *GateFile, remedy string) error {
	name := path.Base(signed.name) + ArmoredEnding
	switch {
	case armored == nil:
		return failure.Advise(refusedf("its signature %s is missing", name), "%s", remedy)
	case armored.Kind != KindSignature:
		return failure.Advise(refusedf("%s is another file, not its signature", name), "move that file away; then %s", remedy)
	}
	return nil
}

// checkSignature compares the detached signature signed.name+ending with the signatures in
// the evidence of releases. It returns the first release that contains the signature, and
// the entry of the signature file; either may be nil. It only compares bytes. The
// signatures in the evidence are verified later, together with the artifact.
func (d *directory) checkSignature(signed *GateFile, ending string, releases []*GateRelease) (*GateRelease, *GateFile) {
	var containing *GateRelease
	f := d.checkBeside(signed, ending, func(f *GateFile, data []byte) error {
		for _, r := range releases {
			if isSignatureOver(r.signatures, DecidedName(r.report, path.Base(signed.name)), ending, data) {
				containing = r
				f.Release = r.Release
				return nil
			}
		}
		return failure.Advise(errOtherSignature(signed), "remove it; reprosign fetch %v --out %s writes the right signature", releases[0].Release, filepath.Dir(d.pathOf(f)))
	})
	return containing, f
}

// checkBeside returns the entry for signed.name+ending, or nil if there is none. If the
// entry is not classified yet, checkBeside marks it as a signature, passes its content to
// compare, and stores the result as the entry's error.
func (d *directory) checkBeside(signed *GateFile, ending string, compare func(f *GateFile, data []byte) error) *GateFile {
	f := d.entries[signed.name+ending]
	if f == nil || f.Kind != "" {
		return f
	}
	f.Kind = KindSignature
	switch data, err := userfile.ReadFile(d.pathOf(f), maxSignatureFile); {
	case errors.Is(err, fs.ErrPermission):
		f.err = err
	case err != nil:
		// The file is too long or otherwise unreadable, so it matches no signature.
		f.err = compare(f, nil)
	default:
		f.err = compare(f, data)
	}
	return f
}

func errOtherSignature(signed *GateFile) error {
	return refusedf("it differs from the signature over %s in the evidence", path.Base(signed.name))
}

// isSignature reports whether data equals signature, in armored form if ending is
// [ArmoredEnding].
func isSignature(data []byte, ending string, signature []byte) bool {
	if ending == ArmoredEnding {
		signature = openpgp.Armor(signature)
	}
	return bytes.Equal(signature, data)
}

// isSignatureOver reports whether data is exactly one of the signatures over artifact, or
// all of them concatenated. ending selects the armored or the binary form.
func isSignatureOver(signatures []evidence.Signature, artifact, ending string, data []byte) bool {
	var each [][]byte
	for _, s := range signatures {
		if s.Artifact == artifact {
			each = append(each, s.Signature)
		}
	}
	return each != nil && slices.ContainsFunc(append(each, bytes.Join(each, nil)), func(signature []byte) bool {
		return isSignature(data, ending, signature)
	})
}

// explainUnknown returns the error for a file that no release names.
func (d *directory) explainUnknown(f *GateFile) error {
	name := path.Base(f.name)
	if ending := path.Ext(name); ending == ArmoredEnding || ending == BinaryEnding {
		signed := strings.TrimSuffix(f.Path, ending)
		if d.entries[strings.TrimSuffix(f.name, ending)] == nil {
			return refusedf("it is named as a signature, but there is no file %s", signed)
		}
		return refusedf("it is named as the signature of %s, which is not verified", signed)
	}
	if strings.HasPrefix(name, ".reprosign-") {
		return failure.Advise(refusedf("it is an unfinished download"), "repeat the command that wrote the directory, which removes this file")
	}
	digest, err := userfile.Digest(d.pathOf(f))
	if err != nil {
		return err
	}
	for _, r := range d.gate.Releases {
		artifacts := r.report.Decision.Files()
		if at := slices.IndexFunc(artifacts, func(a attest.Agreed) bool { return a.SHA256 == digest }); at >= 0 {
			return failure.Advise(refusedf("these bytes were decided under the name %q", artifactname.Short(artifacts[at].Name)), "rename the file, or remove it")
		}
	}
	return failure.Advise(refusedf("no valid evidence in the directory names it"),
		"remove the files that are not to be published; if one is signed, reprosign fetch FILE --out %s gets its signature and evidence", d.path)
}

// findMissing records in r.Missing the artifacts of r that are not in the directory. If all
// are missing, r's evidence file fails.
//
// It compares short names, the names that the build gave the files. A decision may prefix
// them with source, version and architecture.
func (d *directory) findMissing(r *GateRelease) {
	present := map[string]bool{}
	for _, f := range d.gate.Files {
		switch {
		case f.Kind != KindArtifact:
		case f.Artifact == nil: // the file failed verification, and has its own error
			present[artifactname.Short(DecidedName(r.report, path.Base(f.name)))] = true
		default:
			a := *f.Artifact
			a.Name = artifactname.Short(a.Name)
			if r.report.Covers(a) == nil {
				present[a.Name] = true
			}
		}
	}
	for _, a := range r.report.Decision.Files() {
		if name := artifactname.Short(a.Name); !present[name] {
			r.Missing = append(r.Missing, name)
		}
	}
	if r.Present() == 0 && r.file.err == nil {
		r.file.err = failure.Advise(refusedf("it is the evidence of %s, but no file of that release is in the directory", r.Title()),
			"remove it, or get the files: reprosign fetch %v --out %s", r.Release, d.path)
	}
}
