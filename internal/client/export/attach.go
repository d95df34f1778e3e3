package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/derive"
)

// AttachOptions are the parameters of [Attach].
type AttachOptions struct {
	File string // path of the unsigned file, which may have any name
	// Evidence is the path of the release's evidence bundle, which contains the signatures.
	Evidence string
	// Trust verifies the evidence. If Trust has no policy, the policy in the evidence is used. That
	// detects damage, but not forgery.
	Trust evidence.Trust
	// Certificate is the fingerprint of the certificate whose signature is attached. If it
	// is empty, as many signatures are attached as the format has room for, chosen by
	// [PreferredIn].
	Certificate string
	Out         string // path of the signed file; empty means that File is replaced
	Force       bool   // overwrite Out if it exists
}

// AttachResult describes the signed file.
type AttachResult struct {
	Path     string          `json:"path"`
	Release  attest.Digest   `json:"release"`
	Artifact attest.Artifact `json:"artifact"` // as it was built
	// the kind of signature: Authenticode or rpm header
	Attached   attest.Derivation  `json:"attached"`
	Signatures []verify.Signature `json:"signatures"`
	Trusted    bool               `json:"trusted"` // a trust file verified the evidence
	Caveats    []string           `json:"caveats"`
	Removed    []string           `json:"removed"` // paths of the deleted detached signatures of the unsigned file
}

// Attach puts signatures from the evidence of a release into an EFI program or an rpm
// package. It requires no key and no server. It verifies the result before it writes it
// atomically to the destination.
func Attach(ctx context.Context, o AttachOptions) (*AttachResult, error) {
	input, err := userfile.Open(o.File)
	if err != nil {
		return nil, err
	}
	defer input.Close()
	dest, err := o.destination()
	if err != nil {
		return nil, err
	}
	bundle, report, err := o.openEvidence()
	if err != nil {
		return nil, err
	}
	policies, err := o.knownPolicies(bundle)
	if err != nil {
		return nil, err
	}
	file, chosen, err := o.selectForFile(input, report, PreferredIn(policies, report))
	if err == nil {
		err = dest.write(ctx, file, chosen, report)
	}
	if err != nil {
		return nil, fmt.Errorf("attaching a signature to %s: %w", o.File, err)
	}
	result := &AttachResult{
		Path: dest.given, Release: report.Release, Artifact: chosen.File, Attached: file.Derivation,
		Trusted: o.Trust.Policy != nil, Caveats: report.Caveats(),
	}
	for _, s := range chosen.Signatures {
		result.Signatures = append(result.Signatures, verify.Signature{Fingerprint: s.Certificate, UserID: words.Plain(s.UserID), Created: s.Created})
	}
	// If the destination is a symlink, signatures may be beside the link or beside its
	// target.
	result.removeDetached(dest.given, bundle)
	result.removeDetached(dest.path, bundle)
	result.addRefusalCaveats(dest.path, report)
	return result, nil
}

func (o AttachOptions) openEvidence() (*evidence.Bundle, *evidence.Report, error) {
	bundle, err := verify.ReadBundle(o.Evidence)
	if err != nil {
		return nil, nil, err
	}
	report, err := evidence.Verify(bundle, o.trustFor(bundle))
	return bundle, report, err
}

// trustFor returns o.Trust. If that has no policy, it fills in the last policy of bundle;
// see [AttachOptions].Trust.
func (o AttachOptions) trustFor(bundle *evidence.Bundle) evidence.Trust {
	trust := o.Trust
	if trust.Policy == nil && len(bundle.Policies) > 0 {
		trust.Policy = bundle.Policies[len(bundle.Policies)-1]
	}
	return trust
}

// knownPolicies returns the policies of the trust file, and the later policies in the
// evidence that follow from them. After a key rotation, bundle.Proof has the policy that
// retired the old key, even if the trust file is older.
func (o AttachOptions) knownPolicies(bundle *evidence.Bundle) (*policy.Chain, error) {
	trust := o.trustFor(bundle)
	if bundle.Proof == nil {
		return trust.Chain()
	}
	newest, err := verify.Follow(trust, slices.Concat(bundle.Policies, bundle.Proof.Policies))
	// The evidence has verified without these policies, so ignoring them only affects which
	// certificate is preferred.
	if err != nil {
		return trust.Chain()
	}
	return newest.Chain()
}

// selectForFile checks that input is unsigned and is exactly one of the release's files. It
// returns the parsed file and the signatures to embed in it.
func (o AttachOptions) selectForFile(input *os.File, report *evidence.Report, preferred []string) (*derive.SignedFile, *evidence.Embedded, error) {
	file, err := derive.ReadSigned(input)
	switch {
	case errors.Is(err, derive.ErrOtherFormat):
		return nil, nil, failure.Advise(failure.New(failure.Usage, err), "other files have a detached signature, which reprosign evidence extract writes")
	case err != nil:
		return nil, nil, adviseFetch(failure.New(failure.Usage, err), report)
	case len(file.Signatures) > 0:
		return nil, nil, alreadySignedError(file, report)
	}
	// The empty name accepts the file under any of the release's names.
	built, err := report.CheckFile("", input)
	if errors.Is(err, evidence.ErrNotVerified) && !errors.Is(err, evidence.ErrUnsigned) {
		err = o.otherFileError(report)
	}
	if err != nil {
		return nil, nil, err
	}
	if !derive.HasSignatureFor(report, built.Artifact.Name) {
		return nil, nil, noSignatureError(file.Derivation, report)
	}
	chosen, err := report.CheckDerived(built.Artifact.Name, file.Derivation, file.Value())
	if err != nil {
		return nil, nil, verify.AdviseWholeEvidence(err, file.Derivation, report)
	}
	chosen.Signatures, err = o.selectSignatures(chosen.Signatures, file.Room(), preferred)
	return file, chosen, err
}

// selectSignatures returns the signature by o.Certificate or, if that is empty, up to room
// signatures, chosen by [mostPreferred].
func (o AttachOptions) selectSignatures(all []evidence.EmbeddedSignature, room int, preferred []string) ([]evidence.EmbeddedSignature, error) {
	if o.Certificate == "" {
		return mostPreferred(all, room, preferred), nil
	}
	// gpg prints fingerprints with spaces, and openssl with colons.
	wanted := strings.ToUpper(strings.NewReplacer(" ", "", ":", "").Replace(o.Certificate))
	fingerprints := certificatesOf(all)
	i := slices.Index(fingerprints, wanted)
	if i < 0 {
		return nil, failure.Advise(failure.Usagef("the evidence has no signature for it by certificate %s", o.Certificate), "--certificate takes %s", strings.Join(fingerprints, " or "))
	}
	return all[i : i+1], nil
}

// mostPreferred returns all signatures if there are at most room. Otherwise it returns the
// room signatures whose certificates come first in preferred, which must list all their
// fingerprints.
func mostPreferred(all []evidence.EmbeddedSignature, room int, preferred []string) []evidence.EmbeddedSignature {
	if len(all) <= room {
		return all
	}
	sorted := slices.SortedStableFunc(slices.Values(all), func(a, b evidence.EmbeddedSignature) int {
		return cmp.Compare(slices.Index(preferred, a.Certificate), slices.Index(preferred, b.Certificate))
	})
	return sorted[:room]
}

func certificatesOf(signatures []evidence.EmbeddedSignature) (fingerprints []string) {
	for _, s := range signatures {
		fingerprints = append(fingerprints, s.Certificate)
	}
	return fingerprints
}

// otherFileError returns the error for a well-formed file that is not in the release. Such
// a file may still be truncated, because an EFI program does not record how much data
// follows its last section.
func (o AttachOptions) otherFileError(report *evidence.Report) error {
	request := report.Request
	err := failure.Newf(failure.Unverified, "the signatures in %s belong to other files, from %s %s %s", o.Evidence, request.Source, request.Version, request.Architecture)
	if verify.DecidedName(report, filepath.Base(o.File)) != "" {
		return adviseFetch(fmt.Errorf("it is truncated, changed or from another build: %w", err), report)
	}
	return failure.Advise(err, "pass the evidence that belongs to this file")
}

func alreadySignedError(file *derive.SignedFile, report *evidence.Report) error {
	signed, err := file.Check(report, "")
	if err != nil {
		return adviseFetch(failure.Usagef("it is already signed, and does not match this evidence"), report)
	}
	return failure.Advise(failure.Usagef("it is already signed, with the signature of this evidence by %s", strings.Join(certificatesOf(signed.Signatures), " and ")),
		"nothing is left to do; reprosign verify checks the file")
}

func adviseFetch(err error, report *evidence.Report) error {
	return failure.Advise(err, "start from the file as it was built: reprosign fetch %v --out DIRECTORY", report.Release)
}

// noSignatureError returns the error for a file whose release has no signature of the kind
// d.
func noSignatureError(d attest.Derivation, report *evidence.Report) error {
	what := "for Secure Boot"
	if d == attest.DeriveRPMHeader {
		what = "over its rpm header"
	}
	return failure.Advise(failure.Newf(failure.Refused, "its release has no signature %s", what), "%s", SignatureAdvice(d, report))
}

// SignatureAdvice returns advice on how to get a release with a signature of the kind d,
// which the release in report lacks.
func SignatureAdvice(d attest.Derivation, report *evidence.Report) string {
	if derive.Allowed(report, d) {
		return "the suite allows the signature, but the request did not ask for it; submit the source again with --trust and without " +
			"the recipe's parameter " + attest.DeriveParameter + ", and use the evidence of that release"
	}
	how := "reprosign secure-boot enable --suite " + report.Request.Suite
	if d == attest.DeriveRPMHeader {
		how = "reprosign policy edit --suite " + report.Request.Suite + " --rpm-headers on"
	}
	return "the admins can enable the signature with " + how + " --key ADMINKEY; then submit the source again, and use the evidence of that release"
}

// destination is where the signed file goes.
type destination struct {
	// given is the path as the user wrote it.
	given string
	path  string      // given, with symlinks resolved
	mode  fs.FileMode // of a new file, before the umask
}

// destination returns where the signed file goes: to o.Out or, if that is empty, in place
// of o.File. A new file gets the mode of o.File, if that is a regular file. An existing
// file must be regular, and an existing o.Out is replaced only with o.Force.
func (o AttachOptions) destination() (destination, error) {
	dest := destination{given: cmp.Or(o.Out, o.File), mode: userfile.Mode}
	info, err := os.Stat(dest.given)
	switch {
	case dest.given == "-" || err == nil && !info.Mode().IsRegular():
		return dest, failure.Advise(failure.Usagef("%s is not a regular file, so it cannot be replaced", dest.given), "name the signed file with --out FILE")
	case errors.Is(err, fs.ErrNotExist):
		if original, err := os.Stat(o.File); err == nil && original.Mode().IsRegular() {
			dest.mode = original.Mode().Perm()
		}
		dest.path = dest.given
		return dest, nil
	case err != nil:
		return dest, err
	case o.Out != "" && !o.Force:
		return dest, failure.Advise(fmt.Errorf("%s exists already and is not replaced", o.Out), "choose another location, or pass --force")
	}
	dest.path, err = filepath.EvalSymlinks(dest.given)
	return dest, err
}

// write writes the signed file to a temporary name, reads it back and verifies it, and only
// then renames it to d.path.
func (d destination) write(ctx context.Context, file *derive.SignedFile, chosen *evidence.Embedded, report *evidence.Report) error {
	content, err := file.Signed(chosen.Signatures)
	if err != nil {
		return err
	}
	// Remove the leftovers of interrupted writes. That may fail in a shared directory,
	// where they can be another user's.
	_ = durable.RemovePartial(filepath.Dir(d.path))
	fill := func(f *os.File) error {
		if _, err := io.Copy(f, content); err != nil {
			return err
		}
		written, err := derive.ReadSigned(f)
		if err == nil {
			_, err = written.Check(report, chosen.File.Name)
		}
		if err != nil {
			return fmt.Errorf("checking the result: %w", err)
		}
		return ctx.Err()
	}
	err = durable.File{Path: d.path, Fill: fill, Mode: d.mode, Preserve: true}.Write()
	if err != nil {
		return fmt.Errorf("writing %s: %w", d.given, err)
	}
	return nil
}

// removeDetached deletes the detached signatures of the unsigned file next to path, because
// gpg would report them as bad for the signed file. They remain available in the evidence.
func (r *AttachResult) removeDetached(path string, bundle *evidence.Bundle) {
	for _, stale := range verify.DetachedBeside(path, r.Artifact.Name, bundle) {
		if err := os.Remove(stale); err != nil {
			r.Caveats = append(r.Caveats, fmt.Sprintf("the signature of the unsigned file is still there: %v", err))
			continue
		}
		r.Removed = append(r.Removed, stale)
	}
}

// addRefusalCaveats adds a caveat if verify --dir would refuse the file at path because of
// its name, or because a detached signature remains beside it. These are not errors:
// firmware prescribes file names, and other people's signatures must not be removed.
func (r *AttachResult) addRefusalCaveats(path string, report *evidence.Report) {
	// Check the file under its present name, because a release may have the same bytes
	// under two names.
	renamed := r.Artifact
	renamed.Name = verify.DecidedName(report, filepath.Base(path))
	if renamed.Name == "" || report.Covers(renamed) != nil {
		r.Caveats = append(r.Caveats, fmt.Sprintf("verify --dir accepts this file only under the name %s; check it with reprosign verify --name", artifactname.Short(r.Artifact.Name)))
	}
	for _, ending := range []string{verify.ArmoredEnding, verify.BinaryEnding} {
		if _, err := os.Lstat(path + ending); err == nil {
			r.Caveats = append(r.Caveats, fmt.Sprintf("verify --dir refuses %s beside the signed file; remove it", words.Plain(path+ending)))
		}
	}
}
