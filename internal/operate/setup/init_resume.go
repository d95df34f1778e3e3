package setup

import (
	"cmp"
	"context"
	"slices"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// resume returns the answers for another run of init. Until there is a signing key, flags may
// correct what was said about the device and the key, because no file depends on that yet.
func (i Installer) resume(ctx context.Context, place Place, earlier, given Answers, dryRun bool) (a Answers, err error) {
	if (Installation{Place: place, Answers: earlier}).hasKey() {
		return earlier, earlier.checkFlags(given)
	}
	a = earlier
	a.UserID = cmp.Or(given.UserID, a.UserID)
	a.KeyType = cmp.Or(given.KeyType, a.KeyType)
	a.Imported = a.Imported || given.Imported
	// The kind stays: a passphrase that was generated for one kind must not be sent to another as its PIN.
	switch otherKind := given.HSM != "" && (given.Kind() != a.Kind() || (given.HSM == SoftwareHSM) != (a.HSM == SoftwareHSM)); {
	case otherKind:
		return a, failure.Advise(failure.Usagef("--hsm names another kind of device than this installation was started with"),
			"it has no signing key yet; to start again, delete %s or name another --dir", place.Public(""))
	case a.HSM == SoftwareHSM:
	case a.Kind() == NetHSM:
		a.HSM = cmp.Or(given.HSM, a.HSM)
		a.HSMTrust, err = i.Driver.Trust(ctx, a.HSM, cmp.Or(given.HSMTrust, a.HSMTrust))
	case given.location() != "":
		a.HSM, err = i.locate(ctx, place, given)
		given.HSM = a.HSM
	}
	if err != nil {
		return a, err
	}
	if err := cmp.Or(failure.New(failure.Usage, a.Check()), a.checkFlags(given)); err != nil || a == earlier || dryRun {
		return a, err
	}
	data, err := a.Encode()
	if err != nil {
		return a, err
	}
	return a, Rewrite(content{Path: place.Public(AnswersFile), Data: data, Mode: public})
}

// hasKey reports whether a file of the installation belongs to a key in the device.
func (in Installation) hasKey() bool {
	return osfile.NameExists(in.PolicyFile()) || slices.ContainsFunc(in.Keys(), func(k SigningKey) bool {
		return osfile.NameExists(in.certificateOf(k.ID)) || osfile.NameExists(in.Revocation(k.ID))
	})
}
