package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/admin/setup"
)

const additionHelp = `The HSM creates the key and its certificate, or imports the key of --import-key. Both are added to the signer's configuration,
and a running signer loads them. Then the command creates the next policy as reprosign policy edit does: it shows what
changes, signs with the keys of --key, and submits the policy when enough admins have signed.

If the signer is on another machine, the command prints what to run there. Copy the certificate back, and run the
command again with --certificate. After an interruption, run it again: it continues.`

// additionFlags are the flags of the commands that add a signing key to the signer, and its
// certificate to the policy, such as index add. The addition describes the key, and the
// proposal controls how the next policy is signed and submitted.
type additionFlags struct {
	key      newKeyFlags
	addition setup.Addition
	proposal proposalFlags
}

func (a *app) defineAdditionFlags(cmd *cobra.Command, f *additionFlags) {
	f.key.define(cmd)
	cmd.Flags().StringVar(&f.addition.Certificate, "certificate", "", "file with the certificate of a key that the signer has already")
	cmd.Flags().BoolVar(&f.addition.Shared, "shared", false, "allow a key that the policy already uses for something else; verdicts then say what this weakens")
	a.defineProposalFlags(cmd, &f.proposal)
}

func (f *additionFlags) definePublisherFlag(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&f.addition.Publishers, "publisher", nil, "who may request it, even if it exists already; may be given several times (default the setting name)")
}

// withAddition calls add with the addition that f describes, and prints the state of the
// resulting policy. If a certificate file resulted and this is not a dry run, it then calls
// explain.
func (a *app) withAddition(ctx context.Context, f additionFlags, add func(setup.Installer, setup.Addition) (setup.Added, error), explain func(setup.Added)) error {
	addition := f.addition
	// The signer counts as local if the user named its settings file.
	addition.NewKey, addition.SignerIsHere = a.newKey(f.key), f.key.signer.settings != ""
	// Without --publisher, the publisher is the party that the setting "name" names.
	addition.PublishersAreNamed = addition.Publishers != nil
	if addition.Publishers == nil && a.settings.Name != "" {
		addition.Publishers = []string{a.settings.Name}
	}
	return a.withResult(f.proposal.output, func() (_ any, err error) {
		if addition.Proposal, err = a.loadProposal(ctx, f.proposal); err != nil {
			return nil, err
		}
		added, err := add(a.installer(f.key.signer.hsm), addition)
		if remote, ok := errors.AsType[*setup.RemoteSignerError](err); ok {
			a.Printf("Run this on the signer's machine:")
			a.Printf("  %s", a.invocation().Elsewhere(remote.Arguments...))
		}
		if err != nil {
			return nil, err
		}
		doc := a.reportProposed(f.proposal, addition.Proposal, added.Result)
		if added.Certificate.File != "" && !f.proposal.dryRun {
			explain(added)
		}
		return doc, nil
	})
}
