package backup

import (
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// errContradicts marks a backup that contradicts the trust file. Other unverified backups
// merely lack proof of their author.
var errContradicts = errors.New("it contradicts the trust file")

// checkAuthor verifies who has written the backup, using the policy in the user's trust
// files. An unverified backup is rejected if r.SignedBy is set, and otherwise causes a
// warning.
//
// The user must also confirm an unverified backup that would install programs or
// contradicts the trust file. No confirmation is needed if the backup is already unpacked,
// or for a dry run without a trust file.
func (r *restore) checkAuthor() error {
	trusted, err := r.trustedPolicy()
	if err != nil {
		return err
	}
	author, whyUnverified := r.findAuthor(trusted)
	if whyUnverified == nil {
		r.Note("the backup is signed by %s, whose key is in policy %d", author, trusted.Serial)
		return nil
	}
	if r.SignedBy != "" {
		return failure.Advise(failure.Newf(failure.Denied, "the backup is not verified: %w", whyUnverified), "use another backup, or omit --signed-by to see what is in this one; nothing was changed")
	}
	r.Warn("the backup is not verified: %v; whoever could write to its storage may have chosen its keys, configuration and database", whyUnverified)
	if !r.mustUnpack() { // The files are there already.
		return nil
	}
	hasPrograms := r.showPrograms()
	if !hasPrograms && !errors.Is(whyUnverified, errContradicts) {
		return nil
	}
	if r.DryRun && trusted == nil { // Such a dry run only tests whether the file can be read.
		r.Hint("a restore requires --trust, or --accept-unverified %s", r.manifest.digest)
		return nil
	}
	return r.checkAccepted()
}

// checkAccepted returns an error unless the user has passed the archive's digest as
// --accept-unverified. The digest ties the confirmation to the content that the warnings
// described.
func (r *restore) checkAccepted() error {
	if r.AcceptUnverified == r.manifest.digest.String() {
		return nil
	}
	err := failure.Newf(failure.Denied, "this unverified backup requires a confirmation; nothing was changed")
	if r.AcceptUnverified != "" {
		err = failure.Newf(failure.Denied, "--accept-unverified is the digest of another backup; nothing was changed")
	}
	return failure.Advise(err, "if you have read the warnings, and know that nobody else could write this file, add --accept-unverified %s", r.manifest.digest)
}

// trustedPolicy returns the newest policy that follows from the trust files, or nil if
// there are none. If only the database is restored, the default trust file is the machine's
// own. The backup's policies count only if the admins of a trusted policy have signed them.
func (r *restore) trustedPolicy() (*policy.Version, error) {
	files := r.Trust
	if len(files) == 0 && r.keepsFiles {
		files = []string{r.result.Pinned}
	}
	var newest *policy.Chain
	for _, file := range files {
		chain, err := config.LoadPolicy(file)
		if err != nil {
			return nil, failure.Usagef("--trust: %w", err)
		}
		if newest == nil || chain.Newest().Serial > newest.Newest().Serial {
			newest = chain
		}
	}
	if newest == nil {
		return nil, nil
	}
	later := r.manifest.Policies
	if r.policies != nil {
		later = envelopes(r.policies) // These include the policies of the repository.
	}
	for _, e := range later {
		if e != nil {
			_ = newest.Add(e) // It refuses older and forged policies.
		}
	}
	return newest.Newest(), nil
}

// findAuthor returns the role and the name of the party that has signed the backup,
// according to trusted, which may be nil. An error explains why the author cannot be
// verified.
func (r *restore) findAuthor(trusted *policy.Version) (string, error) {
	party, _ := r.result.Party()
	key := r.manifest.signedBy
	switch {
	// Before is the newest of the backup's policies and those added to them. If it is
	// not the trusted policy, the backup has a policy that the trusted chain did not
	// accept.
	case trusted != nil && r.result.RunsCoordinator() && r.result.Before.Digest != trusted.Digest:
		return "", fmt.Errorf("%w, because its policies do not follow from that", errContradicts)
	case key.IsZero():
		return "", errors.New("it has no signature, like backups of earlier versions, of witnesses, monitors and the bus, and of keys in ssh-agent")
	case trusted == nil:
		return "", errors.New("its signature can be checked only with --trust and the newest trust file")
	}
	if slices.ContainsFunc(trusted.Stolen, func(s policy.Stolen) bool { return s.Key.Fingerprint() == key.Fingerprint() }) {
		return "", fmt.Errorf("%w, because policy %d declares the key that has signed it stolen", errContradicts, trusted.Serial)
	}
	keys := keysOf(party, trusted)
	i := slices.IndexFunc(keys, func(k attest.VerifierKey) bool { return k.Fingerprint() == key.Fingerprint() })
	if i < 0 {
		return "", fmt.Errorf("%w, because policy %d does not have the key that has signed it for the role of this machine", errContradicts, trusted.Serial)
	}
	name := keys[i].Name()
	author := string(party) + " " + name
	if r.SignedBy != "" && r.SignedBy != name {
		return "", fmt.Errorf("it is signed by %s, not by %s", author, r.SignedBy)
	}
	// Keys of the other roles belong to outside operators, who could substitute their own
	// backup for any other. So the user must name the expected party.
	if r.SignedBy == "" && party != setup.CoordinatorParty && party != setup.SignerParty {
		return "", fmt.Errorf("it is signed by %s; if that is the machine that you restore, add --signed-by %s", author, name)
	}
	return author, nil
}

// keysOf returns the keys that a policy has for a role.
func keysOf(party setup.Party, p *policy.Version) (keys []attest.VerifierKey) {
	switch party {
	case setup.CoordinatorParty:
		for _, c := range p.Coordinators {
			keys = append(keys, c.Key)
		}
	case setup.SignerParty:
		for _, s := range p.Signers {
			keys = append(keys, s.Key)
		}
	case setup.RebuilderParty:
		for _, b := range p.Rebuilders {
			keys = append(keys, b.Key)
		}
	case setup.PublisherParty:
		for _, b := range p.Publishers {
			keys = append(keys, b.Key)
		}
	case setup.NoParty:
	}
	return keys
}
