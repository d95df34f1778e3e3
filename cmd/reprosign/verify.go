package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/userfile"
)

// verification is what the flags of verify say.
type verification struct {
	files           []string
	bundle          string
	name, signature string
	output          string
}

type verifyDocument struct {
	Schema       string              `json:"schema"`
	Verified     bool                `json:"verified"`
	Error        string              `json:"error,omitzero"`
	Steps        []stepDocument      `json:"steps"`
	Caveats      []string            `json:"caveats"`
	Release      attest.Digest       `json:"release,omitzero"`
	Suite        string              `json:"suite,omitzero"`
	Source       string              `json:"source,omitzero"`
	Version      string              `json:"version,omitzero"`
	Architecture string              `json:"architecture,omitzero"`
	Policy       *policyDocument     `json:"policy,omitzero"`
	Ground       string              `json:"ground,omitzero"`
	Log          *logDocument        `json:"log,omitzero"`
	Witnesses    []witnessDocument   `json:"witnesses,omitzero"`
	Artifact     *attest.Artifact    `json:"artifact,omitzero"`
	Signatures   []verifiedSignature `json:"signatures,omitzero"`
	Index        *indexDocument      `json:"index,omitzero"`
	// Contradiction is where the file says that it is something else than the evidence does.
	Contradiction *contradictionDocument `json:"contradiction,omitzero"`

	unwitnessed bool
	shared      int   // steps that are about the evidence, and so about all files
	err         error // why the file does not verify
}

// verifiedFiles holds the results for several files.
type verifiedFiles struct {
	Schema   string           `json:"schema"`
	Verified bool             `json:"verified"` // all of them
	Files    []verifyDocument `json:"files"`
}

type stepDocument struct {
	What   string `json:"what"`
	Detail string `json:"detail"`
}

// witnessDocument is a witness who saw the decision in the log.
type witnessDocument struct {
	Name string      `json:"name"`
	At   attest.Time `json:"at"`
}

type verifiedSignature struct {
	Fingerprint string    `json:"fpr"`
	UserID      string    `json:"user_id"`
	Created     time.Time `json:"created"`
}

func (a *app) verifyCommand() *cobra.Command {
	var v verification
	cmd := &cobra.Command{
		Use:   "verify FILE… BUNDLE --trust POLICY",
		Short: "Verify files and their evidence, offline",
		Long: `Verify a file and its evidence, offline, and print each check: the pinned policy, the request, the opening, every
vote, the decision, its entry in the log, and the OpenPGP signature over the file. Nothing in the bundle is trusted
without a check, and no network is used.

BUNDLE is the evidence of one release, and all files must be of that release. A file must have the name under which it
was decided, or the name that apt gives it. If yours has another name, give the right one with --name.
--signature compares a detached signature, binary or armored, with the one in the evidence.

With the evidence of a repository index, the file is an InRelease or Release file of apt, or a pacman database. The
last line then says how many of its packages were reproduced.

If the trust file names witnesses of the log, enough of them must have cosigned it in time. The verdict is
"unwitnessed" if these could all belong to the log's operator and one other.`,
		Example: `  reprosign verify hello_2.10-3_amd64.deb hello.evidence.json --trust policy.json
  reprosign verify hello_2.10-3_amd64.deb hello.evidence.json --trust policy.json --signature hello_2.10-3_amd64.deb.sig -o json
  reprosign verify *.deb hello.evidence.json --trust policy.json
  reprosign verify dists/stable/InRelease InRelease.evidence.json --trust policy.json`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) < 2 {
				return errors.New("name a file and its evidence, which reprosign wait --evidence writes and the release's page links to")
			}
			return nil
		},
		RunE: a.do(func(_ context.Context, args []string) error {
			if err := oneOf("output", v.output, "text", "json"); err != nil {
				return err
			}
			trust, err := a.trust()
			if err != nil {
				return err
			}
			last := len(args) - 1
			if v.files, err = userfile.Expand(args[:last]); err != nil {
				return err
			}
			if v.bundle = args[last]; len(v.files) > 1 && v.name+v.signature != "" {
				return failure.Usagef("--name and --signature are for one file; %d are given", len(v.files))
			}
			return a.verify(v, trust)
		}),
	}
	cmd.Flags().StringVar(&v.name, "name", "", "name under which the file is published (default the name that it has)")
	cmd.Flags().StringVar(&v.signature, "signature", "", "detached signature to compare with the one in the evidence")
	outputFlag(cmd, &v.output, "text", "json")
	a.takes(cmd, "trust")
	return cmd
}

func (a *app) verify(v verification, trust evidence.Trust) error {
	docs := v.run(trust)
	var failures []error
	for i := range docs {
		d := &docs[i]
		d.Schema, d.Verified = "reprosign/verify/v1", d.err == nil
		if d.err != nil {
			d.Error = plain(d.err.Error())
			failures = append(failures, d.err)
		}
	}
	switch {
	case v.output != "json":
		for i, d := range docs {
			a.printVerified(d, i > 0)
		}
	case len(v.files) == 1:
		if err := a.printJSON(docs[0]); err != nil {
			return err
		}
	default:
		if err := a.printJSON(verifiedFiles{"reprosign/verify-files/v1", failures == nil, docs}); err != nil {
			return err
		}
	}
	worst := worstOf(failures)
	for _, err := range failures {
		if err != worst { //nolint:errorlint // this very error is reported by run
			a.report(err)
		}
	}
	return worst
}

// printVerified prints the checks and the verdict. What is said of the evidence is not
// repeated for each file.
func (a *app) printVerified(d verifyDocument, again bool) {
	steps := d.Steps
	if again {
		steps = steps[d.shared:]
	}
	for _, s := range steps {
		a.printStep("ok", s.What+": "+s.Detail)
	}
	if !again {
		for _, c := range d.Caveats {
			a.printStep("note", c)
		}
	}
	if d.err == nil && d.Index != nil {
		a.print("%s: %s", verdict(d.unwitnessed), d.Index.Summary)
	} else if d.err == nil {
		a.print("%s: %s of %s %s %s (%s)", verdict(d.unwitnessed), d.Artifact.Name, d.Source, d.Version, d.Architecture, d.Suite)
	}
}

// fileCheck checks one file against evidence that verified.
type fileCheck func(doc *verifyDocument, file string) error

// run checks the evidence and then each file. The documents hold what was checked until an
// error; there is one if the evidence does not verify.
func (v verification) run(trust evidence.Trust) []verifyDocument {
	// Before there is a report, this is all that can be said of any bundle.
	all := verifyDocument{Steps: []stepDocument{}, Caveats: []string{unwitnessed}}
	check, err := v.runEvidence(&all, trust)
	if err != nil {
		all.err = unchecked(err)
		return []verifyDocument{all}
	}
	all.shared = len(all.Steps)
	docs := make([]verifyDocument, len(v.files))
	for i, file := range v.files {
		docs[i] = all
		docs[i].Steps, docs[i].Caveats = slices.Clone(all.Steps), slices.Clone(all.Caveats)
		docs[i].err = judged(check(&docs[i], file))
	}
	return docs
}

// unchecked adds what to do when the evidence does not verify. Nothing is known of the file then.
func unchecked(err error) error {
	switch {
	case errors.Is(err, translog.ErrNotWitnessed):
		return failure.Advise(err, "the file itself was not checked; if the log's witnesses were replaced since you got your trust file, ask the admins for the new one")
	case errors.Is(err, policy.ErrUnreadable):
		return failure.Advise(err, "the file itself was not checked; a reprosign that reads this policy can do it, and the evidence may be in order")
	case errors.Is(err, policy.ErrStale):
		return failure.Advise(err, "the file itself was not checked; if you accept the keys of that older policy, including those that were replaced since, verify with the trust file of that time")
	case exitCode(err) == failure.Unverified:
		return failure.Advise(err, "the file itself was not checked, and nothing vouches for it yet; fetch its evidence again")
	}
	return err
}

// judged adds what to do when a file does not fit evidence that verified.
func judged(err error) error {
	switch {
	case failure.Advice(err) != nil:
		return err // it says itself what to do
	case errors.Is(err, evidence.ErrUnsigned):
		return failure.Advise(err, "do not use the file; if its release is signed by now, fetch the evidence again")
	case exitCode(err) == failure.Unverified:
		return failure.Advise(err, "do not use the file; if it came from a mirror, fetch file and evidence again")
	}
	return err
}

// runEvidence checks the evidence, and returns how to check files against it.
func (v verification) runEvidence(doc *verifyDocument, trust evidence.Trust) (fileCheck, error) {
	data, err := readEvidence(v.bundle)
	if err != nil {
		return nil, err
	}
	if evidence.IsIndex(data) {
		return v.runIndex(doc, data, trust)
	}
	bundle, err := parseBundle(v.bundle, data)
	if err != nil {
		return nil, err
	}
	report, err := evidence.Verify(bundle, trust)
	if err != nil {
		return nil, err
	}
	doc.take(report)
	return func(doc *verifyDocument, file string) error { return v.checkFile(doc, file, bundle, report) }, nil
}

func (v verification) checkFile(doc *verifyDocument, path string, bundle *evidence.Bundle, report *evidence.Report) error {
	name := v.name
	if name == "" {
		name = decidedName(report, path)
	}
	f, err := config.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	file, err := report.CheckFile(name, f)
	if err != nil {
		return renamed(err, report, name, f)
	}
	doc.step("file", fmt.Sprintf("%s has the %d bytes that were decided, SHA-256 %v", file.Artifact.Name, file.Artifact.Size, file.Artifact.SHA256))
	if err := doc.takePackage(f, file.Artifact, report.Request); err != nil {
		return err
	}
	doc.Artifact = &file.Artifact
	for _, s := range file.Signatures {
		doc.Signatures = append(doc.Signatures, verifiedSignature{s.Certificate, plain(s.UserID), s.Created})
		doc.step("OpenPGP signature", fmt.Sprintf("over the file, by %s (%s), created %v", s.Certificate, s.UserID, attest.At(s.Created)))
	}
	if v.signature == "" {
		return nil
	}
	if err := sameSignature(v.signature, bundle, file.Artifact.Name); err != nil {
		return err
	}
	doc.step("detached signature", filepath.Base(v.signature)+" is the one in the evidence")
	return nil
}

// renamed finds out whether a file does not verify for its name alone. If it has the name
// of another file of the release, somebody may have put it in that one's place.
func renamed(err error, report *evidence.Report, name string, f io.ReadSeeker) error {
	if hasArtifact(report, name) {
		return err
	}
	if _, failed := f.Seek(0, io.SeekStart); failed != nil {
		return err
	}
	file, other := report.CheckFile("", f)
	if other != nil {
		return err
	}
	return failure.Advise(err, "the bytes are right, the name is not; if you have renamed the file, give --name %s", file.Artifact.Name)
}

// decidedName returns the name under which a file was decided, if it has one of those that
// tools give it: apt escapes some characters, and puts the epoch of the version into the
// name, as in hello_1%3a2.10-3_amd64.deb. The name of a pipe says nothing.
func decidedName(report *evidence.Report, path string) string {
	if userfile.IsPiped(path) {
		return ""
	}
	base := filepath.Base(path)
	if name := archiveName(base); !hasArtifact(report, base) && hasArtifact(report, name) {
		return name
	}
	return base
}

// archiveName returns the name that an archive gives a package. apt saves it with the epoch of
// the version, and writes some characters as in a URL: hello_1%3a2.0-1_all.deb.
func archiveName(base string) string {
	name, err := url.PathUnescape(base)
	if err != nil {
		return base
	}
	source, rest, _ := strings.Cut(name, "_")
	epoch, rest, ok := strings.Cut(rest, ":")
	if _, err := strconv.ParseUint(epoch, 10, 32); ok && err == nil {
		return source + "_" + rest
	}
	return name
}

func hasArtifact(report *evidence.Report, name string) bool {
	return slices.ContainsFunc(report.Decision.Artifacts, func(a attest.Agreed) bool { return a.Name == name })
}

// unwitnessed is the least that is said of any bundle.
const unwitnessed = "unwitnessed: nobody but the log's own key would vouch for the log"

// verdict is the first word of every line that says: it verifies.
func verdict(unwitnessed bool) string {
	if unwitnessed {
		return "verified, unwitnessed"
	}
	return "verified"
}

func (d *verifyDocument) step(what, detail string) {
	d.Steps = append(d.Steps, stepDocument{what, plain(detail)})
}

func (d *verifyDocument) take(r *evidence.Report) {
	for _, s := range r.Steps {
		d.step(s.What, s.Detail)
	}
	d.Caveats = r.Caveats()
	d.Release, d.Suite, d.Source = r.Release, r.Request.Suite, r.Request.Source
	d.Version, d.Architecture, d.Ground = r.Request.Version, r.Request.Architecture, string(r.Decision.Ground)
	d.Policy = &policyDocument{r.Policy.Serial, r.Policy.Digest, r.Decision.Threshold, r.Decision.Operators}
	d.Log, d.unwitnessed = &logDocument{r.LogIndex, r.TreeSize}, r.Unwitnessed
	d.takeWitnesses(r.Witnesses)
}

func (d *verifyDocument) takeWitnesses(by []translog.Cosignature) {
	for _, w := range by {
		d.Witnesses = append(d.Witnesses, witnessDocument{w.Witness, w.At})
	}
}

// maxSignatureFile bounds detached signatures; an armored one has a few thousand bytes.
const maxSignatureFile = 1 << 20

// sameSignature reports why a detached signature is not the evidence's own:
// over one artifact by one certificate there is one signature, ever.
func sameSignature(path string, b *evidence.Bundle, artifact string) error {
	data, err := config.ReadFile(path, maxSignatureFile)
	if err != nil {
		return err
	}
	if data, err = openpgp.ReadSignature(data); err != nil {
		return fmt.Errorf("%w: detached signature: %w", evidence.ErrNotVerified, err)
	}
	var others []string
	for _, s := range b.Signatures {
		if s.Artifact != artifact {
			continue
		}
		if bytes.Equal(s.Signature, data) {
			return nil
		}
		others = append(others, s.Certificate)
	}
	return fmt.Errorf("%w: detached signature: %w", evidence.ErrNotVerified,
		errors.New("it is not the one in the evidence, by "+strings.Join(others, ", ")))
}
