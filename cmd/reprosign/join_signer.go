package main

import (
	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/admin/setup"
)

func (f *joinFlags) defineSigner(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.Signer.Answers.HSM, "hsm", "", setup.DeviceChoices())
	f.hsm.defineFirstKeyFlags(cmd, &f.Signer.Answers, &f.Signer.Import)
}

// prepareSigner derives the signer's options from the flags, and reads the holders' keys.
func (a *app) prepareSigner(f *joinFlags) error {
	f.Signer.Seal = f.hsm.holders.given()
	f.Signer.PIN = f.hsm.pin != ""
	return a.readHolders(&f.hsm)
}

// explainJoinedSigner prints, for an installation's first signer, a warning if it uses a
// software HSM, and the configuration that repository clients need.
func (a *app) explainJoinedSigner(j setup.Joined) {
	in, first := j.FirstSigner()
	if !first {
		return
	}
	a.warnOfSoftHSM(in)
	repositories, _ := in.FirstRepositories() // The signer has joined, even if these cannot be shown.
	for _, r := range repositories {
		a.Printf("")
		a.explainClients(r)
	}
}
