package verify

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/derive"
	"github.com/reprosign/reprosign/internal/format/efi"
)

// openRelease parses and verifies the evidence of a release, and returns an [Evidence] that
// checks files against it. data is the content of the file at path.
func openRelease(path string, data []byte, trust evidence.Trust) (*Evidence, error) {
	bundle, err := evidence.Parse(data)
	if err != nil {
		return nil, invalid(path, err)
	}
	// A release with rpm packages can have two evidence files, which complement each other.
	bundle = completeBundle(bundle, path)
	report, err := evidence.Verify(bundle, trust)
	if err != nil {
		return nil, err
	}
	q := report.Request
	d := report.Decision
	steps, caveats := stepsAndCaveats(report)
	return &Evidence{
		Policies: bundle.Policies, Certificates: bundle.Certificates, Signatures: bundle.Signatures,
		result: Result{
			Steps: steps, Caveats: caveats, Release: report.Release,
			Suite: q.Suite, Source: q.Source, Version: q.Version, Architecture: q.Architecture, Ground: string(d.Ground), Git: report.Git(),
			Policy: &Policy{report.Policy.Serial, report.Policy.Digest, d.Threshold, d.Operators}, TrustedSerial: report.Pinned.Serial,
			Log: &Entry{report.LogIndex, report.TreeSize}, Witnesses: WitnessesOf(report.Witnesses), unwitnessed: report.Unwitnessed,
		},
		check: func(r *Result, file string, o Options) error {
			if err := o.Expected.CheckRelease(report); err != nil {
				return adviseOnce(err, adviceOnUnexpected)
			}
			if err := r.checkArtifact(report, file, o.Name); err != nil {
				return err
			}
			if r.Attached != "" && o.Signature != "" {
				return failure.Advise(errDetached(artifactname.Short(r.Artifact.Name)), "leave out --signature")
			}
			return r.checkDetached(o.Signature, func(s []byte) error { return checkSignatureInEvidence(bundle, r.Artifact.Name, s) })
		},
	}, nil
}

// File checks a file against verified evidence of a release: its bytes, its name, its signatures
// and, if it is a package, its metadata. A mismatch wraps [evidence.ErrNotVerified].
func File(report *evidence.Report, path string) error {
	return new(Result).checkArtifact(report, path, "")
}

// checkArtifact implements [File], and records in r the steps and the caveats (warnings
// that do not fail the verification). If name is not empty, it is used instead of the
// file's own name.
func (r *Result) checkArtifact(report *evidence.Report, path, name string) error {
	name = cmp.Or(name, nameOfFile(report, path))
	f, err := userfile.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	// Use the decision's name for the file, which may differ from the published name. For a
	// pipe, name may be empty, and then matches any artifact.
	file, err := matchFile(report, cmp.Or(DecidedName(report, name), name), f)
	if err != nil {
		if decidedName := renamedFrom(report, name, f); decidedName != "" {
			return failure.Advise(err, "the content is correct, but the name is not; if you renamed the file, use reprosign verify --name %s", decidedName)
		}
		return err
	}
	r.addContent(file)
	if err := r.checkPackage(f, file.Artifact, report.Request); err != nil {
		return err
	}
	r.Artifact = &file.Artifact
	r.Attached = file.attached
	r.addComparison(report)
	r.addSignatures(file)
	// Signatures for rpm packages and EFI programs belong inside the file. Warn if the file
	// has none attached.
	switch short := artifactname.Short(r.Artifact.Name); {
	case r.Attached != "":
	case derive.HasSignatureFor(report, r.Artifact.Name):
		r.Caveats = append(r.Caveats, "not attached: "+short+" does not contain its signature yet; reprosign attach puts it in")
	case derive.Allowed(report, attest.DeriveAuthenticode) && efi.Is(f, r.Artifact.Size):
		r.Caveats = append(r.Caveats, short+" is an EFI program, but its release has no signature for Secure Boot; reprosign attach says how to get one")
	}
	return r.addUncheckedListCaveat(report, f, file.Artifact)
}

// checkPackage compares the metadata of a verified file with the request q. Rebuilders
// agree only on bytes, but package managers use the name inside the package. Unreadable
// metadata adds a caveat instead of failing, because the bytes still match the decision.
func (r *Result) checkPackage(f *os.File, a attest.Artifact, q attest.Request) error {
	info, err := f.Stat() // an attached signature may have changed the size
	if err != nil {
		return err
	}
	d, err := Describe(f, info.Size(), artifactname.Short(a.Name), q)
	// A file that is not a package has no metadata, and matches none of the cases below.
	var c *packaging.Contradiction
	switch {
	case errors.As(err, &c):
		r.Contradiction = &Contradiction{c.What, words.Plain(c.Requested), words.Plain(c.Found)}
		return fmt.Errorf("%w: package: %w", evidence.ErrNotVerified, err)
	case err != nil:
		r.Caveats = append(r.Caveats, words.Plain(fmt.Sprintf("the metadata of %s was not compared with the request: %v", a.Name, err)))
	case d != (packaging.Description{}):
		r.stepf("package", "its metadata names %s %s, of source %s %s", d.Name, d.Version, d.Source, d.SourceVersion)
	}
	return nil
}

// Describe returns the metadata of a package, and a *[packaging.Contradiction] if it does not
// match the request. For a file without metadata it returns the zero value and no error.
func Describe(f io.ReaderAt, size int64, name string, q attest.Request) (packaging.Description, error) {
	d, err := packaging.Read(f, size, artifactname.Kind(q, name, f, size))
	if err == nil && d != (packaging.Description{}) {
		err = d.Check(name, q)
	}
	return d, err
}

// checkSignatureInEvidence returns an error unless signature is byte-identical to a
// signature over artifact in b, or to all of them concatenated. The signatures in b are
// checked along with the file, so comparing bytes is enough.
func checkSignatureInEvidence(b *evidence.Bundle, artifact string, signature []byte) error {
	if isSignatureOver(b.Signatures, artifact, BinaryEnding, signature) {
		return nil
	}
	var signers []string
	for _, s := range b.Signatures {
		if s.Artifact == artifact {
			signers = append(signers, s.Certificate)
		}
	}
	return fmt.Errorf("%w: detached signature: it differs from the signature in the evidence, which is by %s", evidence.ErrNotVerified, strings.Join(signers, ", "))
}

// renamedFrom returns the name of the release's artifact that has f's content, or "" if
// there is none. It also returns "" if name belongs to an artifact of the release, because
// somebody may have swapped two files.
func renamedFrom(report *evidence.Report, name string, f *os.File) string {
	if hasArtifact(report, name) {
		return ""
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return ""
	}
	file, err := matchFile(report, "", f)
	if err != nil {
		return ""
	}
	return artifactname.Short(file.Artifact.Name)
}
