package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/signer/key"
)

// useStolenKey plays an attacker who has the signer's access to the HSM. It signs an index
// that lists a package that nobody rebuilt, and shows that plain apt installs the package,
// whereas apt with reprosign-verify refuses it. It must run after the audit of the
// signature count, which would detect the extra signature.
func (d *demo) useStolenKey(ctx context.Context) error {
	// The demo has no apt client with reprosign-verify if an earlier part was skipped.
	if d.user == nil {
		return nil
	}
	d.screen.section("A stolen signing key")
	d.screen.live("trying the stolen key")
	d.screen.explain("The attacker now has the mirror and the signer's access to the HSM. The next count would show that,\nbut too late for those who install in the meantime.")
	if err := d.forgeIndex(ctx); err != nil {
		return fmt.Errorf("signing an index with the stolen key: %w", err)
	}
	d.screen.event("attacker", "signs an index that lists the package %s, which nobody rebuilt", uncoveredName)

	plain, err := d.newAptClient("plain-apt")
	if err != nil {
		return err
	}
	if _, err := plain.install(ctx, uncoveredName); err != nil {
		return err
	}
	d.screen.notable("plain apt", "checks only the key, and installs it")

	out, installErr := d.user.install(ctx, uncoveredName)
	installed, err := d.user.installed(ctx)
	if err != nil {
		return err
	}
	_, why, hasReason := strings.Cut(out, " does not verify: ")
	// The hook has done its job if apt failed with the hook's message, and the installed
	// packages are the same as before the attack.
	refused := installErr != nil && hasReason && installed == d.summary.Repository.Installed
	d.expect(refused, "%s did not stop a package that nobody rebuilt; apt has installed %q, and said: %s", verifierName, installed, out)
	if refused {
		d.summary.Refusals = append(d.summary.Refusals, refusal{Tried: "get a package installed with the stolen signing key", By: verifierName, Reason: firstLine(why)})
		d.screen.good("apt hook", "refuses the index, and warns that the key may be stolen: %s", firstLine(why))
	}
	return nil
}

// forgeIndex adds the package that nobody rebuilt to the mirror, and publishes an index
// that is signed directly with the HSM.
func (d *demo) forgeIndex(ctx context.Context) (err error) {
	r, err := repodir.Open(d.mirrorDir(), policy.IndexApt, repositorySuite)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	if err := r.Add(d.uncoveredPath()); err != nil {
		return err
	}
	// A validity of 0 means that the index never expires.
	index, err := r.Write(r.NextDate(time.Now()), 0)
	if err != nil {
		return err
	}
	if err := d.signBypassingSigner(ctx, index); err != nil {
		return err
	}
	return r.Publish()
}

// signBypassingSigner signs the Release file at the path release directly with the HSM, and
// writes InRelease next to it.
func (d *demo) signBypassingSigner(ctx context.Context, release string) error {
	text, err := os.ReadFile(release)
	if err != nil {
		return err
	}
	stolen, err := d.hsm.operator.Open(ctx, indexKey)
	if err != nil {
		return err
	}
	signature, err := openpgp.SignText(d.certificates[indexKey], key.Signer(ctx, stolen), text, openpgp.Options{Created: time.Now().Truncate(time.Second)})
	if err != nil {
		return err
	}
	signed, err := openpgp.EncodeCleartext(text, signature)
	if err != nil {
		return err
	}
	return writePublic(filepath.Join(filepath.Dir(release), "InRelease"), signed)
}
