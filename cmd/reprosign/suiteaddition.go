package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/oldkey"
	"github.com/reprosign/reprosign/internal/setup"
)

const additionHelp = `The HSM makes the key and its certificate, or imports the key of --import-key. The signer's settings get both, and a
running signer takes them up. Then the command makes the next policy as reprosign policy edit does: it shows what
changes, signs with the keys of --key, and submits the policy when enough admins have signed.

If the signer is on another machine, the command prints what to run there. Bring back the certificate, and repeat the
command with --certificate. After an interruption, run it again: it continues.`

// additionFlags are the flags that suite add and index add have in common.
type additionFlags struct {
	key         newKeyFlags
	certificate string
	shared      bool
	publishers  []string
	edit        policyEdit
	output      string
}

func (a *app) additionFlags(cmd *cobra.Command, f *additionFlags) {
	f.key.flags(cmd)
	cmd.Flags().StringVar(&f.certificate, "certificate", "", "file with the certificate of a key that the signer has already")
	cmd.Flags().BoolVar(&f.shared, "shared", false, "permit a key that has another use in the policy; verdicts then say what that weakens")
	cmd.Flags().StringArrayVar(&f.publishers, "publisher", nil, "who may request it; may be given several times (default the setting name)")
	a.signingFlags(cmd, &f.edit)
	outputFlag(cmd, &f.output, "text", "json")
}

// givesKey reports whether the flags name a key that exists. Otherwise the HSM makes one.
func (f additionFlags) givesKey() bool { return f.certificate != "" || f.key.old.file != "" }

// publishersOf returns who may request the new suite or index.
func (a *app) publishersOf(f additionFlags) ([]string, error) {
	if f.publishers != nil {
		return f.publishers, nil
	}
	if a.settings.Name == "" {
		return nil, failure.Usagef("nobody could request it; give --publisher")
	}
	return []string{a.settings.Name}, nil
}

// addition is a suite or an index that comes into the policy, with one key.
type addition struct {
	what    string // for people
	suite   string
	present []string // fingerprints of its certificates, if the policy in force has it
	key     func(owner string) setup.SigningKey
	apply   func(*policy.Policy, setup.Signing) error
}

// add makes the key and the next policy. The certificate that it returns is empty if there was
// nothing to do and its file is not on this machine.
func (a *app) add(ctx context.Context, f additionFlags, current *policy.Version, add addition) (*editDocument, setup.Certificate, error) {
	var c setup.Certificate
	old, forget, err := a.givenKey(f, &c)
	defer forget()
	if err != nil {
		return nil, c, err
	}
	if add.present != nil {
		return a.addedBefore(f, current, add, c)
	}
	change := func(fingerprint string) func(*policy.Policy) error {
		return func(p *policy.Policy) error {
			err := add.apply(p, setup.Signing{Fingerprint: fingerprint, Shared: f.shared})
			if errors.Is(err, setup.ErrNotShared) {
				return failure.Advise(failure.New(failure.Usage, err), "give --shared to permit this; clients then cannot tell by the key what a signature is for")
			}
			return err
		}
	}
	// Mistakes are found before the HSM gets a key that nothing would use.
	trial := strings.Repeat("0", 40)
	if c.Certificate != nil {
		trial = c.Fingerprint()
	}
	if err := tryChange(current, change(trial)); err != nil {
		return nil, c, err
	}
	if !f.givesKey() {
		a.warn("%s gets a new key, which the clients of an existing repository do not trust; "+
			"to keep their key, give --import-key FILE, and --shared if the policy has that key already", add.what)
	}
	if f.certificate == "" {
		if c, err = a.keyOfAddition(ctx, f.key, add, old); err != nil {
			return nil, c, err
		}
	}
	if len(current.Signers) > 1 {
		a.warn("the policy has %d signers; each needs %s in a table [[certificate]] of its settings", len(current.Signers), c.File)
	}
	doc, err := a.changePolicy(ctx, f.edit, current, change(c.Fingerprint()))
	return doc, c, err
}

// givenKey reads what the flags name: the certificate of a key that the signer has, or else a
// key to import. With neither, c stays empty.
func (a *app) givenKey(f additionFlags, c *setup.Certificate) (old *oldkey.Key, forget func(), err error) {
	if f.certificate != "" {
		*c, err = setup.ReadCertificate(f.certificate)
		return nil, func() {}, err
	}
	if old, forget, err = a.readOldKey(f.key.old); old != nil {
		c.Certificate = old.Certificate()
	}
	return old, forget, err
}

// addedBefore ends a command whose result is in force already.
func (a *app) addedBefore(f additionFlags, current *policy.Version, add addition, c setup.Certificate) (*editDocument, setup.Certificate, error) {
	if c.Certificate != nil && !slices.Contains(add.present, c.Fingerprint()) {
		err := failure.Usagef("policy %d has %s already, with another key than %s", current.Serial, add.what, c.Fingerprint())
		edit := fmt.Sprintf("run reprosign policy edit, and in the certificates of suite %s replace %s by %s", add.suite, add.present[0], c.Fingerprint())
		if inUse(current, c) {
			return nil, c, failure.Advise(err, "to change the key, %s; give every entry with that fingerprint the line shared: true", edit)
		}
		return nil, c, failure.Advise(err, "to change the key, give it to the signer with reprosign signer add-key; then %s", edit)
	}
	if s, err := setup.ReadSigner(a.signerFile(f.key.signer)); err == nil && c.File == "" {
		c, _ = s.Find(add.present[0])
	}
	a.print("Nothing to do: policy %d has %s.", current.Serial, add.what)
	return edited(draft{Policy: current.Policy}, "", "submitted"), c, nil
}

// inUse reports whether a policy has a use for the key of a certificate.
func inUse(p *policy.Version, c setup.Certificate) bool {
	suites, indexes := p.Uses(c.Fingerprint())
	return suites+indexes > 0
}

// keyOfAddition gives the signer the key, or says what to run on its machine.
func (a *app) keyOfAddition(ctx context.Context, f newKeyFlags, add addition, old *oldkey.Key) (setup.Certificate, error) {
	file := a.signerFile(f.signer)
	k := add.key(ownerAtInit(filepath.Dir(file)))
	if f.userID != "" {
		k.UserID = f.userID
	}
	here := false
	s, err := setup.ReadSigner(file)
	if err == nil {
		here, err = s.Here()
	}
	switch {
	case err != nil && (f.signer.settings != "" || !errors.Is(err, fs.ErrNotExist)):
		return setup.Certificate{}, err
	case here || f.signer.settings != "":
		return a.addKey(ctx, s, f.signer, k, old)
	}
	command := "reprosign signer add-key " + k.ID
	switch {
	case old != nil:
		command += " --import-key FILE --fingerprint " + old.Certificate().Fingerprint()
	case k.UserID != "":
		command += " --user-id " + shellQuoted(k.UserID)
	default:
		command += " --user-id 'NAME <ADDRESS>'"
	}
	if s != nil && s.File() != (setup.Place{}).Public(setup.SignerFile) { // it has moved with its directory
		command += " --signer-config " + shellQuoted(s.File())
	}
	a.print("Run this on the signer's machine:")
	a.print("  %s", command)
	return setup.Certificate{}, failure.Advise(fmt.Errorf("the signer is not on this machine, so %s has no key yet", add.what),
		"bring %s.asc from there, and repeat this command with --certificate %[1]s.asc", k.ID)
}

// ownerAtInit returns the user id that init was given, or "" if init did not make the directory.
func ownerAtInit(dir string) string {
	data, err := os.ReadFile(filepath.Join(dir, setup.AnswersFile))
	if err != nil {
		return ""
	}
	answers, _ := setup.ParseAnswers(data)
	return answers.UserID
}
