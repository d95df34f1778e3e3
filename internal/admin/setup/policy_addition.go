package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

// Addition holds the options for adding a suite, an index or approvals (the signing of
// files and tags without a rebuild) to the policy, together with one signing key. The key
// comes from Certificate if that field is set. Otherwise it is the key to import, or else a
// new key.
type Addition struct {
	NewKey

	Proposal policyedit.Proposal // for the next policy
	// SignerIsHere is true if the user has named the signer's settings. Otherwise the
	// signer is assumed to be on another machine if its settings or its secrets are
	// missing.
	SignerIsHere bool
	Certificate  string   // file with the certificate of a key that the signer has already
	Shared       bool     // the key may have other uses in the policy
	Publishers   []string // who may request the suite or index
	// PublishersAreNamed is true if the user has named Publishers explicitly. Only then are
	// they added to an existing suite or index.
	PublishersAreNamed bool
}

// hasKey reports whether a names an existing key, which clients may already trust.
func (a Addition) hasKey() bool { return a.Certificate != "" || a.Import.File != "" }

func (a Addition) checkPublishers() error {
	if len(a.Publishers) == 0 {
		return failure.Usagef("no publisher could request it; pass --publisher")
	}
	return nil
}

// Added is the result of an [Addition].
type Added struct {
	policyedit.Result

	// Certificate has no File after a dry run, or if there was nothing to do and its file is not on this machine.
	Certificate Certificate
	// Repository describes an index. It is empty for a suite, and if Certificate has no File.
	Repository Repository
}

// AddSuite proposes a policy with an additional suite called name. The new suite copies its
// rules from the suite that the argument like names, or from the first suite if like is
// empty. AddSuite can be called again after an interruption.
func (i Installer) AddSuite(ctx context.Context, a Addition, name, like string) (Added, error) {
	item, err := suiteItem(a, name, like)
	if err != nil {
		return Added{}, err
	}
	return i.add(ctx, a, item)
}

func suiteItem(a Addition, name, like string) (policyItem, error) {
	current := a.Proposal.Current
	like = cmp.Or(like, current.Suites[0].Name)
	model, err := current.Suite(like)
	if err != nil {
		return policyItem{}, failure.Usagef("--like: %w", err)
	}
	item := policyItem{
		what: "suite " + name, suite: name, key: func(owner string) SigningKey { return suiteKey(name, owner) },
		apply: func(next *policy.Policy, key additionKey) error {
			rules, err := next.Suite(like) // from the copy, whose lists may be modified
			if err != nil {
				return err
			}
			return policyedit.AddSuite(next, name, *rules, a.Publishers, key.Signing)
		},
		access:    suiteAccess(current, name),
		signsRPMs: model.RPMHeaders,
	}
	if s, err := current.Suite(name); err == nil {
		item.present = fileKeys(s)
	}
	return item, a.checkPublishers()
}

// AddIndex proposes a policy in which suite has the additional index x. suite may be empty
// if the policy has only one suite. AddIndex can be called again after an interruption.
func (i Installer) AddIndex(ctx context.Context, a Addition, suite string, x policy.Index) (Added, error) {
	current := a.Proposal.Current
	s, err := chooseSuite(current, suite)
	if err != nil {
		return Added{}, err
	}
	item := policyItem{
		what: fmt.Sprintf("index %s of suite %s", x.Name, s.Name), suite: s.Name,
		key: func(owner string) SigningKey { return indexKey(s.Name, x.Name, owner) },
		apply: func(next *policy.Policy, key additionKey) error {
			return policyedit.AddIndex(next, s.Name, x, key.Signing)
		},
		access:    indexAccess(s, x),
		signsRPMs: x.Format == policy.IndexRPM,
	}
	// An error means that the index is new, so x gets its defaults. Otherwise the policy
	// already has the index, and the flags must not contradict it.
	if existing, err := s.Index(x.Name); err != nil {
		if err := a.checkPublishers(); err != nil {
			return Added{}, err
		}
		x.Publishers = a.Publishers
		x.Rule = cmp.Or(x.Rule, strictestRule(&current.Policy), firstIndexRule(a.Import.File != "", s.Tags != nil))
		// Compare dependencies with the votes. For rpm, the signer compares the whole entry
		// anyway.
		x.Relations = x.Format != policy.IndexRPM
		x.KeepExempted = true
	} else {
		if !matchesFlags(*existing, x) {
			return Added{}, failure.Advise(failure.Usagef("policy %d has %s already, with settings that differ from the flags", current.Serial, item.what),
				"change its rule with reprosign index rule, and other settings with reprosign policy edit")
		}
		c, err := s.IndexCertificate(x.Name)
		if err != nil {
			return Added{}, failure.Advise(err, "the first signer creates it when it joins")
		}
		x = *existing
		item.present = []string{c.Fingerprint}
	}
	if item.signsRPMs {
		i.warnOfFileKeys(a, s)
	}
	added, err := i.add(ctx, a, item)
	if err != nil || added.Certificate.File == "" {
		return added, err
	}
	c := added.Certificate
	added.Repository, err = newRepository(s.Name, x, c, a.hasKey(), slices.Contains(fileKeys(s), c.Fingerprint()))
	added.Repository.SharesKey = a.Shared && policyedit.Uses(&current.Policy, c.Fingerprint()) > 0
	return added, err
}

// chooseSuite returns the named suite. name may be empty if the policy has only one suite.
func chooseSuite(current *policy.Version, name string) (*policy.Suite, error) {
	if name == "" && len(current.Suites) > 1 {
		return nil, failure.Usagef("policy %d has %d suites; name one with --suite", current.Serial, len(current.Suites))
	}
	s, err := current.Suite(cmp.Or(name, current.Suites[0].Name))
	if err != nil {
		return nil, failure.Usagef("--suite: %w", err)
	}
	return s, nil
}

// matchesFlags reports whether x has the format in flags, and also the rule, published name
// and architecture, as far as flags sets them.
func matchesFlags(x, flags policy.Index) bool {
	return x.Format == flags.Format && x.Rule == cmp.Or(flags.Rule, x.Rule) &&
		x.PublishedAs == cmp.Or(flags.PublishedAs, x.PublishedAs) && x.Architecture == cmp.Or(flags.Architecture, x.Architecture)
}

// fileKeys returns the fingerprints of the keys that sign the files of a suite.
func fileKeys(s *policy.Suite) []string {
	var all []string
	for _, c := range s.Certificates {
		if c.Use == policy.UseArtifacts {
			all = append(all, c.Fingerprint)
		}
	}
	return all
}

// policyItem is the suite, index or approvals that [Installer.add] adds. Its function key
// describes the signing key for a given user id, and apply adds the item to the next
// policy.
type policyItem struct {
	what      string // a description for the user
	suite     string
	present   []string // fingerprints of its certificates, if the policy in force has it
	noClients bool     // no existing client needs to trust its key
	signsRPMs bool     // rpm must be able to use its key
	key       func(owner string) SigningKey
	apply     func(*policy.Policy, additionKey) error
	access    *publisherAccess // nil if the item has no publishers of its own
}

// additionKey is the signing key of a [policyItem].
type additionKey struct {
	policyedit.Signing

	certificate *openpgp.Certificate // nil while the change is tried without a key
}

// add gives the signer the item's key, and then proposes the next policy. If the policy in
// force already has the item, at most its publishers change. A dry run creates no key.
func (i Installer) add(ctx context.Context, a Addition, item policyItem) (Added, error) {
	c, imported, err := i.existingKey(a)
	if err != nil {
		return Added{}, err
	}
	defer imported.Forget()
	if item.present != nil {
		return addExisting(ctx, a, item, c)
	}
	// change returns the change that adds the item with the key of c. c is empty while the
	// key has yet to be created.
	change := func(c Certificate) policyedit.Change {
		// Until the key exists, a fingerprint of zeros stands for it.
		key := additionKey{policyedit.Signing{Fingerprint: strings.Repeat("0", 40), Shared: a.Shared}, c.Certificate}
		if c.Certificate != nil {
			key.Fingerprint = c.Fingerprint()
		}
		return func(next *policy.Policy) error { return item.apply(next, key) }
	}
	// Try the change first, so that a mistake does not leave an unused key in the HSM.
	if err := a.Proposal.Try(change(c)); err != nil {
		return Added{}, err
	}
	if !a.hasKey() && !item.noClients {
		i.Warn("%s gets a new key, which the clients of an existing repository do not trust; "+
			"to keep their key, pass --import-key FILE, and --shared if the policy has that key already", item.what)
	}
	i.noteLeftOut(a, item)
	if a.Proposal.DryRun {
		result, err := a.Proposal.Apply(ctx, change(i.previewKey(a, item, c)))
		return Added{Result: result}, err
	}
	// The signer gets the key before a policy names it.
	if a.Certificate == "" {
		c, err = i.addItemKey(ctx, a, item, imported)
	} else {
		c, err = i.addKeyByCertificate(ctx, a, item, c)
	}
	if err != nil {
		return Added{}, err
	}
	if item.signsRPMs {
		warnOfRPMKey(item.suite, c, i.Warn)
	}
	if n := len(a.Proposal.Current.Signers); n > 1 {
		i.Warn("the policy has %d signers; %s", n, shareKeysAdvice)
	}
	result, err := a.Proposal.Apply(ctx, policyedit.All(change(c), warnOfExpiringKeys(&a.Proposal.Current.Policy, a.Signer, i.Warn)))
	return Added{Result: result, Certificate: c}, err
}

// shareKeysAdvice explains how additional signers get a new key.
const shareKeysAdvice = "the other signers get a new key when they join again, with the output of reprosign invite signer --to KEY from the signer that has the key"

// dryRunKeyNote is the format of the note that a dry run prints for a key that does not
// exist yet.
const dryRunKeyNote = "the signer would get the new key %s; a placeholder stands for its fingerprint"

// previewKey returns the certificate that the item would get, without contacting the
// device. The result is empty if the key must still be created.
func (i Installer) previewKey(a Addition, item policyItem, given Certificate) Certificate {
	if a.hasKey() {
		return given
	}
	id := item.key("").ID
	if s, err := ReadSigner(a.Signer); err == nil {
		if c, err := readCertificate(s.entryOf(id).File); err == nil { // an earlier call has created it
			return c
		}
	}
	i.Note(dryRunKeyNote, id)
	return Certificate{}
}

// existingKey returns the certificate of the existing key that a names, or an empty
// certificate if it names none. For a key that is to be imported, it also returns that key.
func (i Installer) existingKey(a Addition) (Certificate, *signingkey.Existing, error) {
	if a.Certificate != "" {
		c, err := readCertificate(a.Certificate)
		return c, nil, err
	}
	imported, err := i.readKey(a.Import)
	if imported == nil {
		return Certificate{}, nil, err
	}
	return Certificate{Certificate: imported.Certificate()}, imported, nil
}

// addExisting implements [Installer.add] for an item that the policy in force already has.
// If a names a key, c is its certificate, and the item must already use it. The only
// possible change is to add publishers.
func addExisting(ctx context.Context, a Addition, item policyItem, c Certificate) (Added, error) {
	current := a.Proposal.Current
	if a.hasKey() && !slices.Contains(item.present, c.Fingerprint()) {
		err := failure.Usagef("policy %d has %s already, with another key than %s", current.Serial, item.what, c.Fingerprint())
		edit := fmt.Sprintf("run reprosign policy edit, and in the certificates of suite %s replace %s by %s", item.suite, item.present[0], c.Fingerprint())
		if policyedit.Uses(&current.Policy, c.Fingerprint()) > 0 {
			return Added{}, failure.Advise(err, "to change the key, %s; give every entry with that fingerprint the line shared: true", edit)
		}
		return Added{}, failure.Advise(err, "to change the key, give it to the signer with reprosign signer add-key; then %s", edit)
	}
	// Look for the certificate's file at the signer. If that fails, c has no File.
	if s, err := ReadSigner(a.Signer); err == nil && c.File == "" {
		c, _ = s.find(item.present[0])
	}
	if a.PublishersAreNamed && item.access.lacksAny(a.Publishers) {
		result, err := a.Proposal.Apply(ctx, func(next *policy.Policy) error { return item.access.allow(next, a.Publishers) })
		return Added{Result: result, Certificate: c}, err
	}
	return Added{Result: a.Proposal.InForce(item.what), Certificate: c}, nil
}

// RemoteSignerError is returned if the key of an [Addition] must first be created on the
// signer's machine.
type RemoteSignerError struct {
	Arguments []string // of the reprosign command to run on the signer's machine

	what string
}

// Error implements error.
func (e *RemoteSignerError) Error() string {
	return fmt.Sprintf("the signer is not on this machine, so there is no key for %s yet", e.what)
}

// addItemKey gives the item's key to the signer on this machine, and returns its
// certificate. It imports the key in the argument imported, or creates a key if that is
// nil. If the signer is elsewhere, it returns a [RemoteSignerError].
func (i Installer) addItemKey(ctx context.Context, a Addition, item policyItem, imported *signingkey.Existing) (Certificate, error) {
	answers, _ := readAnswers(Place{Dir: filepath.Dir(a.Signer)}) // the file exists only after init
	k := item.key(answers.UserID)
	k.UserID = cmp.Or(a.UserID, k.UserID)
	k.Type = a.Type
	if item.signsRPMs && imported == nil { // Older versions of rpm lack Ed25519.
		k.Type = cmp.Or(k.Type, RSA4096)
	}
	s, here, err := a.signer()
	if err != nil {
		return Certificate{}, err
	}
	if here {
		return i.addKey(ctx, s, k, imported)
	}
	command := []string{"signer", "add-key", k.ID}
	if imported != nil {
		command = append(command, "--import-key", "FILE", "--fingerprint", imported.Certificate().Fingerprint())
	} else {
		command = append(command, "--user-id", cmp.Or(k.UserID, "NAME <ADDRESS>"))
		if k.Approved {
			command = append(command, "--approved")
		}
	}
	if k.Type != "" {
		command = append(command, "--key-type", string(k.Type))
	}
	return Certificate{}, remoteSigner(s, command, item.what, k.ID+".asc")
}

// signer returns the signer's settings, and whether the signer is on this machine. Missing
// settings mean that it is elsewhere, and s is then nil. If a.SignerIsHere is set, missing
// settings are an error instead, and any signer with settings counts as here.
func (a Addition) signer() (s *Signer, here bool, err error) {
	s, err = ReadSigner(a.Signer)
	if err == nil {
		here, err = s.isOnThisMachine()
	}
	if err != nil && (a.SignerIsHere || !errors.Is(err, fs.ErrNotExist)) {
		return nil, false, err
	}
	return s, here || a.SignerIsHere, nil
}

// remoteSigner returns the [RemoteSignerError] that advises running command on the signer's
// machine. what describes the key's purpose, and file is the certificate to copy back. s
// may be nil.
func remoteSigner(s *Signer, command []string, what, file string) error {
	if s != nil && s.file != (Place{}).Public(SignerFile) { // it has moved with its directory
		command = append(command, "--signer-config", s.file)
	}
	return failure.Advise(&RemoteSignerError{command, what}, "copy %s from there, and run this command again with --certificate %[1]s", file)
}

// addKeyByCertificate handles a key that is given by its certificate c, and returns the
// certificate to use. If the signer is on this machine and its device is not a NetHSM, the
// key may have been created with the device's own tools, so it is added to the signer's
// settings. Any other signer must already have the certificate, and is not changed.
func (i Installer) addKeyByCertificate(ctx context.Context, a Addition, item policyItem, c Certificate) (Certificate, error) {
	s, err := ReadSigner(a.Signer)
	addToSigner := err == nil && s.Kind() != NetHSM
	if addToSigner && !a.SignerIsHere {
		addToSigner, err = s.isOnThisMachine()
	}
	if addToSigner {
		return i.addKey(ctx, s, item.key(""), signingkey.ExistingOnDevice(c.Certificate))
	}
	// Only a warning: an admin who brings a certificate need not have access to the signer's files.
	if err != nil && (a.SignerIsHere || !errors.Is(err, fs.ErrNotExist)) {
		i.Warn("%v; the signer cannot sign for %s unless its configuration has %s in a table [[certificate]]", err, item.what, c.File)
	}
	return c, nil
}
