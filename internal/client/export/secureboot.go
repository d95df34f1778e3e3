package export

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/monitor"
)

// The directories with certificates for Secure Boot.
const (
	secureBootDir     = "secure-boot/"
	secureBootKeys    = secureBootDir + "keys/"
	secureBootRetired = secureBootDir + "retired/"
)

// bootCertificates has an entry for the fingerprint of each X.509 certificate that a policy
// names for Secure Boot. The value is nil until the certificate is found.
type bootCertificates map[string]*signingkey.X509

func bootCertificatesOf(policies ...*policy.Version) bootCertificates {
	all := bootCertificates{}
	for _, v := range policies {
		for i := range v.Suites {
			for _, fingerprint := range v.Suites[i].SecureBoot {
				all[fingerprint] = nil
			}
		}
	}
	return all
}

// missing returns the sorted fingerprints of the certificates that were not found.
func (all bootCertificates) missing() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(fingerprint string) bool { return all[fingerprint] != nil })
}

// importX509 parses and imports the certificate in data. If no policy names it, the error
// wraps errNotNamed. from names the source in error messages.
func (k *keys) importX509(from string, data []byte) error {
	c, err := signingkey.ParseX509(from, data)
	if err != nil {
		return err
	}
	if _, named := k.boot[c.Fingerprint()]; !named {
		return fmt.Errorf("%s: certificate %s %w of policy %d", from, c.Fingerprint(), errNotNamed, k.policy.Serial)
	}
	k.boot[c.Fingerprint()] = &c
	return nil
}

// readSignatures imports the certificates that are embedded in the Authenticode signatures
// of verified evidence.
func (k *keys) readSignatures(signatures []evidence.Signature) error {
	for _, s := range signatures {
		if s.Kind != attest.Authenticode {
			continue
		}
		opened, err := authenticode.Open(s.Signature)
		if err == nil {
			err = k.importX509("the evidence", opened.Certificate.DER())
		}
		if err != nil {
			return failure.New(failure.Unverified, err)
		}
	}
	return nil
}

// findSecureBoot imports the Secure Boot certificates from the installation, the previous
// export and the dashboard, and warns of missing ones. The source need not be trusted,
// because a fingerprint covers the whole certificate.
func (k *keys) findSecureBoot(ctx context.Context, o Options) error {
	if len(k.boot) == 0 {
		return nil
	}
	k.readOptional(o.Warn, slices.Concat(filesIn(filepath.Join(o.Installation, "certificates"), "", signingkey.X509Ending),
		filesIn(filepath.Join(o.Dir, secureBootKeys), "", ".der"), filesIn(filepath.Join(o.Dir, secureBootRetired), "", ".der")))
	for _, fingerprint := range k.boot.missing() {
		if err := k.downloadX509(ctx, o, fingerprint); err != nil && !errors.Is(err, monitor.ErrMissing) {
			return fmt.Errorf("downloading certificate %s: %w", fingerprint, err)
		}
	}
	for _, fingerprint := range k.boot.missing() {
		o.Warn("certificate %s for Secure Boot is missing; pass it with --certificate, or use --bundle to pass the evidence of a program that it signed", fingerprint)
	}
	return nil
}

func (k *keys) downloadX509(ctx context.Context, o Options, fingerprint string) error {
	if o.Dashboard == nil {
		return nil
	}
	data, err := o.Dashboard.X509Certificate(ctx, fingerprint)
	if err != nil {
		return err
	}
	return k.importX509("the dashboard's answer", data)
}

// addSecureBoot adds the files of each certificate that was found, named after its
// fingerprint. It adds the last certificate that each suite lists a second time, named
// after the suite. New machines should enroll that last certificate, because it remains
// when a key is replaced.
func (k *keys) addSecureBoot(to *collection) {
	add := func(name, fingerprint string) {
		if c := k.boot[fingerprint]; c != nil {
			to.add(name+".der", c.DER())
			to.add(name+".pem", c.PEM())
			to.add(name+".esl", signatureList(c.DER()))
		}
	}
	for i := range k.policy.Suites {
		if s := &k.policy.Suites[i]; s.SecureBoot != nil {
			add(secureBootDir+s.Name, s.SecureBoot[len(s.SecureBoot)-1])
		}
	}
	current := bootCertificatesOf(k.policy)
	for _, fingerprint := range slices.Sorted(maps.Keys(k.boot)) {
		dir := secureBootRetired
		if _, inUse := current[fingerprint]; inUse {
			dir = secureBootKeys
		}
		add(dir+fingerprint, fingerprint)
	}
}

// GUIDs as UEFI stores them, with the first three groups in little-endian order.
const (
	// certX509GUID is EFI_CERT_X509_GUID, a5c059a1-94e4-4aa7-87b5-ab155c2bf072.
	certX509GUID = "\xa1\x59\xc0\xa5\xe4\x94\xa7\x4a\x87\xb5\xab\x15\x5c\x2b\xf0\x72"
	// ownerGUID, 7b0d6f52-93c1-4e8a-b6d4-2f5a81c9e307, only says that reprosign wrote an entry.
	ownerGUID = "\x52\x6f\x0d\x7b\xc1\x93\x8a\x4e\xb6\xd4\x2f\x5a\x81\xc9\xe3\x07"
)

// signatureList returns an EFI_SIGNATURE_LIST with one certificate, for the UEFI variables
// db (allowed) and dbx (forbidden).
func signatureList(der []byte) []byte {
	const header = len(certX509GUID) + 3*4
	entry := append([]byte(ownerGUID), der...)
	list := []byte(certX509GUID)
	for _, size := range []int{header + len(entry), 0, len(entry)} { // SignatureListSize, SignatureHeaderSize, SignatureSize
		list = binary.LittleEndian.AppendUint32(list, uint32(size))
	}
	return append(list, entry...)
}
