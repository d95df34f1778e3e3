package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/hsm"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/service/health"
)

type hsmCheckDocument struct {
	Schema string `json:"schema"`
	OK     bool   `json:"ok"`
	hsm.Report
}

func (a *app) hsmCheckCommand() *cobra.Command {
	var f signerFlags
	var output string
	var asAdmin bool
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Compare the NetHSM with the signer's settings",
		Long: `Report each difference between the NetHSM and the signer's settings, rights that the signer does not need, a wrong
clock, a changed TLS key, and a missing or old backup. The command changes nothing and makes no signature.

With shares or the administrator's passphrase, it also checks the device's id, known faults of its firmware, and who
else can use the keys. Without them it says what it could not check.

The exit status is 0 if nothing was found, 7 if there are only warnings, 1 for a difference or a needless right,
and 5 if the HSM is unavailable.`,
		Example: `  reprosign hsm check
  reprosign hsm check --share first.share --share third.share -o json`,
		Args: cobra.NoArgs,
		RunE: a.do(func(ctx context.Context, _ []string) error {
			return a.withHSM(f, func(d *hsm.Device) error {
				report, err := d.Check(ctx, asAdmin || d.HasAdmin())
				if err != nil {
					return err
				}
				return a.printHSMReport(report, output)
			})
		}),
	}
	f.flags(cmd)
	f.hsm.adminFlag(cmd)
	cmd.Flags().BoolVar(&asAdmin, "as-admin", false, "ask at the terminal for shares or the administrators' passphrases, and check everything")
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

// printHSMReport returns an error with the exit status, unless all is well.
func (a *app) printHSMReport(report hsm.Report, output string) error {
	worst := health.Worst(report.Findings)
	if output == "json" {
		if err := a.printJSON(hsmCheckDocument{"reprosign/hsm-check/v1", !worst.AtLeast(health.Warning), report}); err != nil {
			return err
		}
	} else {
		a.printBrief(report.Findings)
		for _, what := range report.Unchecked {
			a.printStep("not checked", what)
		}
	}
	switch {
	case worst.AtLeast(health.Problem):
		return failure.Newf(failure.Failed, "the HSM is not as it should be")
	case worst == health.Warning:
		return failure.Newf(failure.Alarm, "the HSM needs attention soon")
	default:
		return nil
	}
}
