package setup

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// SecureBootKey describes how a signer gets a key and a certificate for Secure Boot. The
// key is kept in the signer's device (its HSM), which either creates it, imports it, or has
// it already.
type SecureBootKey struct {
	ID          string // the key's name; the device creates it unless Certificate is set
	Subject     string // of a new certificate; if empty, it is made of the installation's owner and ID
	Certificate string // file with a certificate of a key that the device has already, or gets from Import
	Import      string // file with the private key of Certificate

	private crypto.Signer // the content of Import, once it is read
}

// readFiles reads the certificate in k.Certificate, and the matching key in k.Import into
// k.private. It returns the zero certificate if neither is set.
func (k *SecureBootKey) readFiles() (signingkey.X509, error) {
	switch {
	case k.Certificate == "" && k.Import != "":
		return signingkey.X509{}, failure.Usagef("--import-key requires --certificate, with the certificate that machines have enrolled")
	case k.Certificate == "":
		return signingkey.X509{}, nil
	}
	c, err := signingkey.ReadX509(k.Certificate)
	if err != nil || k.Import == "" {
		return c, err
	}
	private, err := signingkey.ReadRSA(k.Import)
	if err != nil {
		return c, err
	}
	if !c.HasKey(private.Public()) {
		return c, failure.Usagef("%s is not the key of %s; nothing was imported", k.Import, k.Certificate)
	}
	k.private = private
	return c, nil
}

// subject returns the subject of a new certificate: k.Subject if it is set, or else a name
// such as "Example Secure Boot (stable)". It returns "" if that needs the owner and the
// owner is not known.
func (k SecureBootKey) subject(signerFile string) string {
	owner := ownerOf(signerFile)
	if k.Subject != "" || owner == "" {
		return k.Subject
	}
	return fmt.Sprintf("%s Secure Boot (%s)", owner, strings.TrimSuffix(k.ID, secureBootSuffix))
}

// ownerOf returns the name of the installation's owner, or "" if a signer's files do not have it.
func ownerOf(signerFile string) string {
	answers, _ := readAnswers(Place{Dir: filepath.Dir(signerFile)}) // the file exists only after init
	if answers.UserID != "" {
		owner, _, _ := strings.Cut(answers.UserID, " <")
		return owner
	}
	// A signer that has joined finds the owner in its certificates.
	s, err := ReadSigner(signerFile)
	if err != nil {
		return ""
	}
	for _, entry := range s.Certificates {
		if c, err := readCertificate(entry.File); err == nil {
			owner, _, _ := strings.Cut(c.UserIDs()[0], " <")
			owner, _, _ = strings.Cut(owner, " (") // the comment describes what this key signs
			return owner
		}
	}
	return ""
}

// AddSecureBootKey gives the signer whose settings are in signerFile a certificate for
// Secure Boot, and waits until a running signer has loaded it. It can be called again after
// an interruption.
func (i Installer) AddSecureBootKey(ctx context.Context, signerFile string, k SecureBootKey) (signingkey.X509, error) {
	s, err := RequireSigner(signerFile)
	if err != nil {
		return signingkey.X509{}, err
	}
	c, err := k.readFiles()
	if err != nil {
		return c, err
	}
	if k, c, err = i.resolveX509(s, k, c); err != nil {
		return c, err
	}
	return i.installX509(ctx, s, k, c)
}

// resolveX509 completes k from the signer's files, and returns it with the certificate to
// use. It changes nothing. The certificate is the first of these:
//   - givenCert, unless it is zero
//   - the certificate that the signer's settings have for k.ID
//   - the certificate that an interrupted call has written
//
// If there is none, the result's Certificate is nil, and one must still be created. In any
// case, its File is the file that the signer will read.
func (i Installer) resolveX509(s *Signer, k SecureBootKey, givenCert signingkey.X509) (SecureBootKey, signingkey.X509, error) {
	if err := i.Driver.CheckID(k.ID); err != nil {
		return k, givenCert, failure.New(failure.Usage, err)
	}
	if err := s.Uses().CheckSecureBoot(k.ID, nil); err != nil {
		return k, givenCert, failure.New(failure.Usage, err)
	}
	if givenCert.Certificate != nil {
		k.ID, givenCert.File = s.placeX509(k.ID, givenCert)
		return k, givenCert, s.Uses().CheckSecureBoot(k.ID, givenCert.PublicKey())
	}
	file := s.Place().x509Of(k.ID)
	if n := slices.IndexFunc(s.SecureBoot, func(t settings.KeyFile) bool { return t.Key == k.ID || t.File == file }); n >= 0 {
		c, err := signingkey.ReadX509(s.SecureBoot[n].File)
		return k, c, failure.Advise(err, "copy the published certificate back, because a new certificate would have another fingerprint; or choose another id")
	}
	if c, err := signingkey.ReadX509(file); !errors.Is(err, fs.ErrNotExist) { // from a call that was interrupted
		return k, c, err
	}
	k.Subject = k.subject(s.file)
	if err := signingkey.CheckSubject(k.Subject); err != nil {
		return k, givenCert, failure.New(failure.Usage, err)
	}
	return k, signingkey.X509{File: file}, nil
}

// placeX509 returns the key name and the file for the certificate c. A key that the signer
// already has keeps its name, because the device's signature count is correct only if it
// has a single copy of the key.
func (s *Signer) placeX509(name string, c signingkey.X509) (id, file string) {
	if known, _, ok := s.findX509(c.Fingerprint()); ok {
		return known.ID, known.File
	}
	if known, _, ok := signingkey.FindX509(s.Uses().SecureBoot, func(other signingkey.X509) bool { return other.HasKey(c.PublicKey()) }); ok {
		name = known.ID
	}
	return name, s.Place().x509Of(name + "." + c.Fingerprint()[:16]) // a key can have several certificates
}

func (s *Signer) findX509(fingerprint string) (signingkey.Key, signingkey.X509, bool) {
	return signingkey.FindX509(s.Uses().SecureBoot, func(c signingkey.X509) bool { return c.Fingerprint() == fingerprint })
}

func (p Place) x509Of(name string) string {
	return p.Public("certificates/" + name + signingkey.X509Ending)
}

// installX509 gives the signer the key k and the certificate c, which are the results of
// [Installer.resolveX509]. First the device gets the key, then the certificate is written,
// and then the settings name it. Finally it waits until a running signer has loaded it.
func (i Installer) installX509(ctx context.Context, s *Signer, k SecureBootKey, c signingkey.X509) (signingkey.X509, error) {
	file := c.File
	id, c, err := i.obtainX509(ctx, s, k, c)
	if err != nil {
		return c, err
	}
	c.File = file
	plan := Plan{
		Directories: []Directory{{filepath.Dir(file), publicDir}},
		Files:       []File{{file, "certificate for Secure Boot", public, func(context.Context) ([]byte, error) { return c.PEM(), nil }}},
	}
	_, err = plan.Make(ctx)
	if _, _, listed := s.findX509(c.Fingerprint()); err == nil && !listed {
		err = s.addTable("secure_boot", settings.KeyFile{File: file, Key: id})
	}
	if err != nil {
		return c, failure.Advise(err, "nothing is lost: fix the cause and run the command again, and it continues")
	}
	return c, i.awaitSigner(ctx, s, c.Fingerprint())
}

// obtainX509 makes sure that the device has the key k, and returns its id and its
// certificate. If c has no certificate, it creates a self-signed one, and the key if
// necessary. Otherwise it imports the key of c, or checks that the device already has it.
func (i Installer) obtainX509(ctx context.Context, s *Signer, k SecureBootKey, c signingkey.X509) (string, signingkey.X509, error) {
	// Start the installation's software HSM, if it has one that is not running.
	stop, err := s.wakeSoftHSM(ctx)
	if err != nil {
		return "", c, err
	}
	defer stop()
	hsm, err := i.openDevice(ctx, s)
	if err != nil {
		return "", c, err
	}
	defer hsm.Close()
	if c.Certificate != nil {
		c.File = cmp.Or(k.Certificate, c.File) // for errors
		if k.private != nil {
			id, err := i.importX509(ctx, hsm, k, c)
			return id, c, err
		}
		id, err := hsm.FindX509(ctx, k.ID, c)
		return id, c, failure.Advise(err, "the device must have the key of %s; if that is not key %s, name its id, or pass the key with --import-key", c.File, k.ID)
	}
	id, c, err := hsm.CertifyX509(ctx, k.ID, func(signer crypto.Signer) (signingkey.X509, error) {
		if err := s.Uses().CheckSecureBoot(k.ID, signer.Public()); err != nil {
			return signingkey.X509{}, err
		}
		return signingkey.SelfSign(signer, k.Subject, time.Now())
	})
	if err != nil {
		return "", c, err
	}
	return id, c, hsm.Finish(ctx)
}

// importX509 brings the key of a certificate into the device, and returns its id there.
func (i Installer) importX509(ctx context.Context, hsm HSM, k SecureBootKey, c signingkey.X509) (string, error) {
	id, err := hsm.ImportX509(ctx, k.ID, c, k.private)
	if err != nil {
		return "", err
	}
	if err := hsm.Finish(ctx); err != nil {
		return "", err
	}
	i.Warn("the device has the key now, but every other copy of it can still sign without a rebuild; delete these copies, or take them offline")
	return id, nil
}
