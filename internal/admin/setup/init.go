package setup

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprosign/reprosign/internal/admin/pgexternal"
	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// InitOptions are the options of [Installer.Init].
type InitOptions struct {
	Answers Answers // from flags; a field is empty if its flag is not set
	Import  KeyImport
	TagKeys []string // [SOURCE=]FILE with keys that sign Git tags; with any, the first suite releases from Git
	Dir     string   // empty means the system's directories for root under systemd, otherwise ./reprosign
	Seal    bool     // the user has named people among whom the NetHSM's passphrases are split
	PIN     bool     // the user has named a file with the device's PIN
	DryRun  bool

	Database string // file with the connection string of a separate server's admin
	BusCA    string // file with the certificate authority of a separate bus

	admin pgexternal.Admin // read from Database
}

// Init creates an installation on this machine, or completes an interrupted one. It prompts
// for missing [Answers], the user's choices. Under systemd it also starts the services,
// unless o.DryRun is set.
func (i Installer) Init(ctx context.Context, o InitOptions) (in Installation, out Outcome, err error) {
	in.Place, err = placeOf(o.Dir)
	if err != nil {
		return in, out, err
	}
	in.Tools, err = findTools()
	if err != nil {
		return in, out, err
	}
	if err := o.Import.readCertificate(); err != nil {
		return in, out, err
	}
	if err := o.readServers(); err != nil {
		return in, out, err
	}
	in.tagKeys, err = o.readTagKeys()
	if err != nil {
		return in, out, err
	}
	in.Answers, err = i.collectAnswers(ctx, in.Place, &o, in.Archives != nil)
	if err != nil {
		return in, out, err
	}
	if err := in.checkOptions(o); err != nil {
		return in, out, err
	}
	if err := i.chooseAccess(ctx, &in, o.Seal, o.PIN); err != nil {
		return in, out, err
	}
	// Add Debian's services for snapshots and .buildinfo files to its archives.
	if _, err := in.Services.addTo(in.Archives, keyrings); err != nil {
		return in, out, err
	}
	out.Plan = in.Plan()
	out.Missing, err = out.Plan.Missing()
	if err != nil {
		return in, out, err
	}
	if len(out.Missing) > 0 {
		if err := i.install(ctx, in, o); err != nil {
			return in, out, err
		}
	}
	switch {
	case !in.System() || o.DryRun:
	case in.OwnBus():
		err = i.Start(ctx, in.Units())
	// The bus runs on other hosts, and no service can be ready before they have joined. So
	// start the services without waiting.
	default:
		err = i.launch(ctx, in.Units())
	}
	return in, out, err
}

// checkOptions refuses options that do not fit the answers or the files that exist.
func (in Installation) checkOptions(o InitOptions) error {
	if err := o.checkNoDevice(in.Answers); err != nil {
		return err
	}
	if err := in.checkGivenBusCA(o.BusCA); err != nil {
		return err
	}
	return in.checkTagKeys()
}

// chooseSealing sets in.Sealed, which says whether the NetHSM's passphrases are encrypted
// with a key that is split among several holders. hasHolders is true if the user has named
// holders. That is an error for another device, or if the first key was created without
// them.
func (in *Installation) chooseSealing(hasHolders bool) error {
	in.Sealed = osfile.NameExists(in.HSMSecrets())
	switch {
	case !hasHolders || in.Sealed:
		return nil
	case in.Kind() != NetHSM:
		return failure.Usagef("--holder is only for a NetHSM; reprosign seal seals any file, such as one with a PIN")
	case osfile.NameExists(in.certificateOf(in.Keys()[0].ID)):
		return failure.Advise(failure.Usagef("this installation was created without --holder"), "pass --holder and --threshold to reprosign hsm setup")
	}
	in.Sealed = true
	return nil
}

// install creates the missing files of in. It prepares the HSM only if a certificate is
// missing. A dry run only checks the separate servers.
func (i Installer) install(ctx context.Context, in Installation, o InitOptions) error {
	// A dry run ends here. If it found no problem, Advise returns nil.
	if err := i.planServers(ctx, &in, o); err != nil || o.DryRun {
		return failure.Advise(err, "nothing was changed")
	}
	if err := checkInstalled(in.Place, in.Plan()); err != nil {
		return err
	}
	if in.OwnDatabase() {
		if err := postgres.CheckPostgres(ctx, in.DefaultData().Database()); err != nil {
			return err
		}
	}
	c, err := i.newCertifier(in, o.Import)
	if err != nil {
		return err
	}
	defer c.close()
	in.Certify = c.certify
	// A plan works with a copy of in. Build it only now, when in has Certify and the access
	// data from planServers.
	plan := in.Plan()
	// Create the database late, so that an abandoned installation does not occupy the
	// server.
	plan.BeforeLast = func(ctx context.Context) error { return i.createDatabase(ctx, in, o.admin) }
	if err := i.create(ctx, plan, "reprosign init"); err != nil {
		return err
	}
	if in.Git {
		i.warnOfGitSuite(in)
	}
	return nil
}

// resume returns the answers for a repeated run of init, from the stored answers and from
// given, the answers in this run's flags. Until a signing key or the policy exists, flags
// may correct the answers about a signer's device and key, because no file depends on them
// yet. It saves such corrections unless dryRun is set. Other contradicting flags are an
// error.
func (i Installer) resume(ctx context.Context, place Place, stored, given Answers, dryRun bool) (a Answers, err error) {
	// Nothing can be corrected without a signer, or once the policy or a key exists.
	if !stored.HasSigner() || osfile.NameExists(place.Public(policyFile)) || (Installation{Place: place, Answers: stored}).hasKey() {
		return stored, stored.checkFlags(given)
	}
	a, err = i.applyCorrections(ctx, place, stored, given)
	if err != nil {
		return a, err
	}
	if a == stored || dryRun {
		return a, nil
	}
	return a, a.save(place.Public(AnswersFile))
}

// applyCorrections returns stored, updated with the answers about the device and the key in
// given. It returns an error if given names another kind of device, or contradicts any
// other stored answer.
func (i Installer) applyCorrections(ctx context.Context, place Place, stored, given Answers) (a Answers, err error) {
	a = stored
	a.UserID = cmp.Or(given.UserID, a.UserID)
	a.KeyType = cmp.Or(given.KeyType, a.KeyType)
	a.Imported = a.Imported || given.Imported
	// The kind cannot change, because a passphrase generated for one kind must not be sent
	// to another as its PIN.
	switch otherKind := given.HSM != "" && (given.Kind() != a.Kind() || (given.HSM == SoftwareHSM) != (a.HSM == SoftwareHSM)); {
	case otherKind:
		return a, failure.Advise(failure.Usagef("--hsm names another kind of device than this installation was started with"),
			"it has no signing key yet; to start again, delete %s or name another --dir", place.Public(""))
	// The software HSM has no location to correct.
	case a.HSM == SoftwareHSM:
	case a.Kind() == NetHSM:
		a.HSM = cmp.Or(given.HSM, a.HSM)
		a.HSMTrust, err = i.Driver.Trust(ctx, a.HSM, cmp.Or(given.HSMTrust, a.HSMTrust))
	// The flag names a location for another device than a NetHSM. given gets the completed
	// form too, so that checkFlags sees no contradiction.
	case given.location() != "":
		a.HSM, err = i.locate(ctx, place, given)
		given.HSM = a.HSM
	}
	if err != nil {
		return a, err
	}
	if err := a.Check(); err != nil {
		return a, failure.New(failure.Usage, err)
	}
	return a, a.checkFlags(given)
}

// hasKey reports whether the certificate or the revocation certificate of any signing key
// exists, which means that the device has that key.
func (in Installation) hasKey() bool {
	return slices.ContainsFunc(in.Keys(), func(k SigningKey) bool {
		return osfile.NameExists(in.certificateOf(k.ID)) || osfile.NameExists(in.Revocation(k.ID))
	})
}
