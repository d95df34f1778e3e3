// Package keyhealth creates the findings about a signer's certificates. It reads the files
// of signing keys, and so is separate from package health, which every party links.
package keyhealth

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/health"
)

// Held is a certificate that a signer holds, together with its status.
type Held struct {
	*openpgp.Certificate

	File    string // empty if it is not known
	Revoked bool
	// KeyFault is the reason why the device cannot sign with the certificate's key, or nil
	// if no fault is known.
	KeyFault error
}

// ReadCertificate reads a certificate file from a signer's settings. revocations are all
// revocations that the signer knows; they count in addition to any in the file.
func ReadCertificate(file string, revocations openpgp.Revocations) (Held, error) {
	data, err := userfile.ReadDecoded(file, openpgp.MaxPublishedFile)
	if err != nil {
		return Held{}, err
	}
	published, err := openpgp.ParsePublished(data)
	if err != nil {
		return Held{}, fmt.Errorf("certificate %s: %w", file, err)
	}
	_, revoked := published.WithRevocations(revocations).Revocation()
	return Held{Certificate: published.Certificate(), File: file, Revoked: revoked}, nil
}

// Unusable returns the finding that the signer cannot use a certificate file from its
// settings.
func Unusable(file string, why error) health.Finding {
	name := filepath.Base(file)
	return health.Finding{
		Level: health.Problem, Topic: health.Certificate, Name: name, Text: "the signer cannot use the certificate file " + name, Detail: why.Error(),
		Advice: "the file is public, so you need no new key: copy it back from a backup, or from the directory of reprosign trust export; " +
			"if you no longer use the key, remove its table [[certificate]] from the signer's configuration",
	}
}

// OfCertificates returns a health finding for each OpenPGP certificate of the suites in p:
// when it expires, or that it is revoked, missing or unusable. A certificate that cannot
// sign is a [health.Problem] while some suite can still sign its files and all its indexes,
// and [health.Stopped] otherwise.
//
// It also reports keys that are unsuitable for rpm, and outdated copies of the signer's
// certificates among the tag keys, which are the keys that the policy accepts on signed Git
// tags.
func OfCertificates(p *policy.Policy, held []Held, now time.Time) []health.Finding {
	heldByFingerprint := map[string]Held{}
	for _, h := range held {
		heldByFingerprint[h.Fingerprint()] = h
	}
	suites := map[string][]string{} // by fingerprint
	for i := range p.Suites {
		for _, c := range p.Suites[i].Certificates {
			suites[c.Fingerprint] = slices.Compact(append(suites[c.Fingerprint], p.Suites[i].Name))
		}
	}
	findingByFingerprint := map[string]health.Finding{}
	for fingerprint, names := range suites {
		findingByFingerprint[fingerprint] = ofCertificate(p, heldByFingerprint, fingerprint, "suite "+strings.Join(names, ", "), now)
	}
	someSuiteSigns := slices.ContainsFunc(p.Suites, func(s policy.Suite) bool { return canSign(&s, heldByFingerprint, findingByFingerprint) })
	var findings []health.Finding
	for _, f := range findingByFingerprint {
		if f.Level == health.Problem && !someSuiteSigns {
			f.Level = health.Stopped
		}
		findings = append(findings, f)
	}
	for _, h := range held {
		findings = append(findings, h.tagKeyFindings(p, now)...)
		findings = append(findings, h.rpmKeyFindings(p)...)
	}
	return health.Merge(findings)
}

// canSign reports whether the signer can sign the files and all indexes of s.
// heldByFingerprint has the signer's certificates, and findingByFingerprint has the result
// of [ofCertificate] for each certificate of the policy.
//
// Files need all their certificates. An index uses the first of its certificates that is
// neither expired nor revoked. The index cannot be signed if the signer lacks that
// certificate or an earlier one, or cannot use the key of one of them. Certificates for
// approvals, which sign files that nobody rebuilt, do not matter.
func canSign(s *policy.Suite, heldByFingerprint map[string]Held, findingByFingerprint map[string]health.Finding) bool {
	hasUsableCertificate := map[string]bool{} // by index
	for _, c := range s.Certificates {
		// A certificate that has expired or is revoked is not usable, but hasKey can still
		// be true for it.
		usable := findingByFingerprint[c.Fingerprint].Level != health.Problem
		h := heldByFingerprint[c.Fingerprint]
		hasKey := h.Certificate != nil && h.KeyFault == nil
		switch {
		// A certificate for files is unusable, or the signer cannot use the key of an index
		// certificate that comes before the index's first usable one.
		case c.Use == policy.UseArtifacts && !usable, c.Use == policy.UseIndex && !hasKey && !hasUsableCertificate[c.Index]:
			return false
		case c.Use == policy.UseIndex && usable:
			hasUsableCertificate[c.Index] = true
		}
	}
	// The suite needs a certificate that is not for approvals, and each index needs a
	// usable one.
	return len(s.Certificates) > len(s.ApprovedCertificates()) && !slices.ContainsFunc(s.Certificates, func(c policy.Certificate) bool {
		return c.Use == policy.UseIndex && !hasUsableCertificate[c.Index]
	})
}

// fileName returns the name of a certificate for use in findings. Findings are public, so
// it omits the directory.
func fileName(file, fingerprint string) string {
	return filepath.Base(cmp.Or(file, fingerprint+".asc"))
}

// ofCertificate returns the finding about the certificate of p with the given fingerprint.
// suiteNames names the suites that use it, and heldByFingerprint has the signer's
// certificates.
func ofCertificate(p *policy.Policy, heldByFingerprint map[string]Held, fingerprint, suiteNames string, now time.Time) health.Finding {
	h := heldByFingerprint[fingerprint]
	f := health.Finding{Level: health.Problem, Topic: health.Certificate, Name: fingerprint}
	if h.Certificate == nil {
		f.Text = fmt.Sprintf("the signer lacks certificate %s of %s", fingerprint, suiteNames)
		f.Advice = "if its file was deleted or damaged, copy the file back; " +
			"if another signer has it, run `reprosign invite signer` there, and `reprosign join` again on this signer (docs/operate/signers.md); " +
			"otherwise it needs a table [[certificate]] in the signer's configuration, and its key in the device; only if no device has the key, " + signingkey.AfterLoss(fingerprint)
		return f
	}
	file := fileName(h.File, fingerprint)
	what := fmt.Sprintf("certificate %s of %s", file, suiteNames)
	if h.KeyFault != nil {
		f.Text = "the signing device cannot sign with the key of " + what
		f.Detail = h.KeyFault.Error()
		f.Advice = "signing continues by itself when the key works again, and the device's reason is shown only on the signer's machine, by `reprosign doctor`; " +
			"if the key is lost, " + signingkey.AfterLoss(fingerprint)
		return f
	}
	ends, expires := h.Expires()
	switch {
	case h.Revoked:
		f.Text = what + " is revoked"
		f.Advice = fmt.Sprintf("if the policy has the next key already, run `reprosign policy edit --remove-certificate %s --key KEY`, and publish; otherwise %s",
			fingerprint, signingkey.AfterRevocation(fingerprint))
		return f
	case !expires:
		f.Level = health.OK
		f.Text = what + " does not expire"
		return f
	}
	// Suggest extending the certificate to two years after its expiry, or after now if it
	// has expired.
	until := max(attest.At(ends), attest.At(now)).Time().UTC().AddDate(2, 0, 0).Format(time.DateOnly)
	expiry := health.Expiry{
		Topic: health.Certificate, Name: fingerprint, What: what, Ends: attest.At(ends), Notice: health.Notice, After: health.Problem,
		Advice: fmt.Sprintf("in the directory of the signer's certificates run `reprosign-signer key extend %s --until %s`, "+
			"and give clients the result (docs/operate/signing-key.md)", file, until),
	}
	switch key, isForDNF := FindDNFKey(p, fingerprint); {
	// Extending a certificate does not help the users of dnf, so advise a new key instead.
	case isForDNF:
		expiry = h.adviseRotation(expiry, p, key, heldByFingerprint, now)
	// Whoever steals a primary key can extend it, so only a subkey's expiry protects much.
	case locksOutClients(p, fingerprint) && fingerprint == h.PrimaryFingerprint():
		expiry = h.adviseNoExpiry(expiry)
	}
	f = expiry.At(now)
	if f.Level != health.OK {
		f.Detail = h.File
	}
	return f
}

// locksOutClients reports whether apt or pacman stops updating when the certificate with
// fingerprint expires. That holds for the key of an index, and of pacman's packages.
func locksOutClients(p *policy.Policy, fingerprint string) bool {
	return slices.ContainsFunc(p.Suites, func(s policy.Suite) bool {
		hasPacman := slices.ContainsFunc(s.Indexes, func(x policy.Index) bool { return x.Format == policy.IndexPacman })
		return slices.ContainsFunc(s.Certificates, func(c policy.Certificate) bool {
			return c.Fingerprint == fingerprint && (c.Use == policy.UseIndex || c.Use == policy.UseArtifacts && hasPacman)
		})
	})
}

// unchosenLifetime is the default lifetime of keys from gpg and from earlier versions of reprosign.
const unchosenLifetime = 2 * 365 * 24 * time.Hour

// adviseNoExpiry returns e, the expiry of the signer's certificate h, with the advice to
// remove the expiry. If nobody has chosen that date, the warning begins at once, because
// each client must upgrade its keyring package before then.
func (h Held) adviseNoExpiry(e health.Expiry) health.Expiry {
	if e.Ends == attest.At(h.KeyCreated().Add(unchosenLifetime)) {
		e.Notice = unchosenLifetime
	}
	e.Advice = fmt.Sprintf("clients get no updates with an expired key, so in the directory of the signer's certificates run `reprosign-signer key extend %s --until %s`; "+
		"then export the trust files, upload the page, and release the keyring package: commit the exported keyring/, and tag (docs/operate/signing-key.md)",
		fileName(h.File, h.Fingerprint()), signingkey.Never)
	return e
}

// tagKeyFindings returns a finding for each copy of h among the tag keys of p that is
// outdated, because it lacks h's revocation or h's extended expiry.
func (h Held) tagKeyFindings(p *policy.Policy, now time.Time) []health.Finding {
	var findings []health.Finding
	for _, k := range signingkey.TagKeys(p, h.Fingerprint()) {
		name := h.Fingerprint() + " in " + k.Suite
		file := fileName(h.File, h.Fingerprint())
		what := fmt.Sprintf("the copy of certificate %s among the tag keys of suite %s", file, k.Suite)
		advice := "an admin replaces it with the signer's file: `" + k.RenewCommand(file) + "`"
		_, revoked := k.Revocation()
		copyEnds, copyExpires := k.Certificate().Expires()
		switch ends, expires := h.Expires(); {
		case h.Revoked && !revoked:
			findings = append(findings, health.Finding{
				Level: health.Problem, Topic: health.Certificate, Name: name, Advice: advice, Detail: h.File,
				Text: what + " lacks its revocation, so rebuilders still accept its tags",
			})
		// h was extended, or no longer expires, but the copy still has the earlier expiry.
		case !h.Revoked && copyExpires && (!expires || copyEnds.Before(ends)):
			findings = append(findings, health.Expiry{
				Topic: health.Certificate, Name: name, What: what, Ends: attest.At(copyEnds), Notice: health.Notice, After: health.Problem, Advice: advice,
			}.At(now))
		}
	}
	return findings
}
