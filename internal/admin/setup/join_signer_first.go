package setup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// signerAnswersFile stores the [Answers] of a first signer, so that an interrupted join
// cannot resume with another device or other keys.
const signerAnswersFile = "signer-answers.toml"

// SignerOptions are the [JoinOptions] that are specific to a signer. The fields have the
// same meaning as in [InitOptions].
type SignerOptions struct {
	Answers   Answers // only the answers about the device and the keys
	Import    KeyImport
	Seal, PIN bool
}

// checkUnused returns an error if any option is set. It is for a signer that gets its
// device and keys from another signer.
func (o SignerOptions) checkUnused() error {
	if o == (SignerOptions{}) {
		return nil
	}
	return failure.Advise(failure.Usagef("only the first signer takes flags for the device and its keys"), "omit them: this signer uses the device and keys that the first signer has set up")
}

// planFirstSigner plans the first signer of an installation. Like init, it prepares the
// device and creates the keys, here for the first suite of the policy that it joins, and
// for that suite's indexes.
func (g joiner) planFirstSigner(ctx context.Context, s *Signer) (rolePlan, error) {
	i := g.installer
	o := g.options.Signer
	if err := o.Import.readCertificate(); err != nil {
		return rolePlan{}, err
	}
	answers, err := g.signerAnswers(ctx, o)
	if err != nil {
		return rolePlan{}, err
	}
	in := Installation{Place: g.Place, Answers: answers}
	if err := i.chooseAccess(ctx, &in, o.Seal, o.PIN); err != nil {
		return rolePlan{}, err
	}
	in.setDevice(&s.Signer)
	// Nothing was signed yet, so rpm signatures can have the form for older rpm from the
	// start.
	if len(fileKeys(&g.trusted.Suites[0])) == 0 {
		s.ShortRPMSignaturesFrom = shortRPMSignaturesAlways
	}
	plan := g.baseSignerPlan(s, in.HSM == SoftwareHSM, in.Kind() == NetHSM)
	// The plan writes the settings after all certificates, so keys can be missing only
	// while the settings do not exist.
	if !g.options.DryRun && !osfile.NameExists(s.file) {
		c, err := i.newCertifier(in, o.Import)
		if err != nil {
			return rolePlan{}, err
		}
		plan.close = c.close
		in.Certify = func(ctx context.Context, k SigningKey) ([]byte, error) {
			// Save the answers, which flags may have corrected. Once a key exists, they
			// cannot change.
			if err := answers.save(g.Public(signerAnswersFile)); err != nil {
				return nil, err
			}
			return c.certify(ctx, k)
		}
	}
	plan.Files = append(plan.Files, File{g.Public(signerAnswersFile), "your answers", public, func(context.Context) ([]byte, error) { return answers.Encode() }})
	plan.Files = append(plan.Files, in.deviceFiles()...)
	plan.Files = append(plan.Files, File{s.file, "settings of reprosign-signer", public, func(ctx context.Context) ([]byte, error) {
		in.setDevice(&s.Signer) // again, because the ids of keys may depend on their certificates
		return s.encode(ctx)
	}})
	plan.request = func() (policydiff.JoinRequest, error) {
		r, err := g.signerRequest()
		if err != nil {
			return r, err
		}
		if in.Kind() == NetHSM && in.HSM != SoftwareHSM {
			r.HSM = policydiff.RequestedHSM{URL: s.NetHSM.URL, Trust: s.NetHSM.Trust}
		}
		r.Certificates, err = in.certificates()
		return r, err
	}
	return plan, nil
}

// signerAnswers returns the answers about the device and its keys: those of an earlier run,
// with any permitted corrections, or else new answers from o and the policy.
func (g joiner) signerAnswers(ctx context.Context, o SignerOptions) (Answers, error) {
	a := o.Answers
	a.Imported = o.Import.given()
	earlier, err := readAnswersFile(g.Public(signerAnswersFile))
	switch {
	case err == nil && (Installation{Place: g.Place, Answers: earlier}).hasKey():
		return earlier, earlier.checkFlags(a)
	case err == nil:
		return g.installer.applyCorrections(ctx, g.Place, earlier, a)
	case !errors.Is(err, fs.ErrNotExist):
		return a, err
	}
	if err := a.copyFromSuite(&g.trusted.Policy); err != nil {
		return a, err
	}
	if existing := o.Import.onDevice; existing != nil {
		a.UserID = cmp.Or(a.UserID, existing.Certificate().UserIDs()[0])
	}
	if a.HSM == "" || !a.HasSigner() || a.UserID == "" {
		return a, failure.Advise(failure.Usagef("the first signer creates the signing keys, so it requires --hsm with a device, and --user-id"), furtherSignerAdvice)
	}
	a.Address = loopback
	if err := a.Check(); err != nil {
		return a, failure.New(failure.Usage, err)
	}
	if err := g.installer.identifyDevice(ctx, g.Place, &a); err != nil {
		return a, err
	}
	a.Ports.HSM, err = freePort(ctx, loopback, DefaultPorts.HSM)
	return a, err
}

const furtherSignerAdvice = "a further signer joins with the output of reprosign invite signer --to KEY, from the first signer's machine"

// copyFromSuite derives from p the answers about the log and the first suite on which the
// signing keys depend. It fails if that suite already has a key for its files.
func (a *Answers) copyFromSuite(p *policy.Policy) error {
	s := &p.Suites[0]
	if len(fileKeys(s)) > 0 {
		return failure.Advise(failure.Usagef("the installation has its signing keys already, and this invitation gives no access to their device"), furtherSignerAdvice)
	}
	a.Name = p.Log.Origin
	a.setOperator(policyedit.OperatorIn(p, a.Name))
	a.Suite = s.Name
	// A signer needs the answer Git because it selects a key that can sign rpm headers.
	a.Git = s.RPMHeaders
	for _, x := range s.Indexes {
		if len(s.IndexCertificates(x.Name)) > 0 {
			continue
		}
		// init names each index after its format, and Repository lists these formats.
		if x.Name != string(x.Format) {
			return failure.Advise(failure.Usagef("index %s of suite %s was not created by reprosign init, so the first signer cannot create its key", x.Name, s.Name),
				"remove it from the policy, and add it later with reprosign index add")
		}
		a.Repository = strings.TrimPrefix(a.Repository+","+x.Name, ",")
		a.Rule = string(x.Rule)
		a.PublishedAs = cmp.Or(a.PublishedAs, x.PublishedAs)
	}
	return nil
}

// FirstSigner returns the place and the answers of the signer that has joined, and reports
// whether it was the installation's first signer.
func (j Joined) FirstSigner() (Installation, bool) {
	a, err := readAnswersFile(j.Public(signerAnswersFile))
	return Installation{Place: j.Place, Answers: a}, err == nil
}
