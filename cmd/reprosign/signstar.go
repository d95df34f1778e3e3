package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/signstar"
)

// signstarCommand returns the command that answers clients of Signstar, Arch Linux's
// signing service.
func (a *app) signstarCommand() *cobra.Command {
	var s signstar.Service
	cmd := &cobra.Command{
		Use:   "signstar --suite SUITE --certificate FILE",
		Short: "Answer a signing request of Signstar with a stored signature, as an SSH forced command",
		Long: `Answer a signing request of Signstar with a stored signature, as an SSH forced command.

The request is JSON on standard input, and has the SHA-512 state of a file. If that file is signed in the suite by the
certificate, the command verifies the evidence and the signature, and prints the response. Otherwise it prints the reason
on standard error, nothing on standard output, and exits with status 1. It does not wait for a decision.

A request never causes a signature. The command asks only the dashboard, and needs no secret. Do not run it on the
signer's host, which should have no SSH server.

A dashboard could withhold a revocation. So replace the file of --certificate when the key is extended or revoked.`,
		Example: `  reprosign signstar --dashboard https://releases.example.org --trust trust.json --suite stable --certificate stable.asc <request.json`,
		Args:    cobra.NoArgs,
		RunE: a.runE(func(ctx context.Context, _ []string) error {
			s.Dashboard, s.Trust = a.settings.Dashboard, a.settings.Trust
			if s.Dashboard == "" || s.Trust == "" || s.Suite == "" || s.Certificate == "" || s.Timeout <= 0 {
				return failure.Usagef("--dashboard, --trust, --suite and --certificate are required, and --timeout must be positive")
			}
			request, err := signstar.ReadRequest(ctx, a.stdin)
			if err != nil {
				return err
			}
			response, caveats, err := s.Answer(ctx, request, time.Now())
			if err != nil {
				return withoutStatus(err)
			}
			for _, caveat := range caveats {
				a.Warnf("%s", caveat)
			}
			return a.PrintJSON(response)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&s.Suite, "suite", "", "suite in which the file must be signed")
	f.StringVar(&s.Certificate, "certificate", "", "file with the OpenPGP certificate whose signature is returned")
	f.DurationVar(&s.Timeout, "timeout", signstar.DefaultTimeout, "how long to wait for the dashboard; Signstar's client gives up after 5s")
	a.addSettingFlags(cmd, "dashboard", "trust")
	return cmd
}

// withoutStatus returns an error with the text and advice of err, but with the default exit
// status 1, which the command promises for a request that it cannot answer with a
// signature.
func withoutStatus(err error) error {
	plain := errors.New(err.Error())
	for _, advice := range slices.Backward(failure.Advice(err)) {
		plain = failure.Advise(plain, "%s", advice)
	}
	return plain
}
