package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/client/verify"
)

// updateDocument is the JSON output of reprosign evidence update.
type updateDocument struct {
	Schema string        `json:"schema"`
	Files  []updatedFile `json:"files"`
}

type updatedFile struct {
	File    string `json:"file"`
	Updated bool   `json:"updated"`
	Error   string `json:"error,omitzero"`
}

func (a *app) evidenceUpdateCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "update BUNDLE… --dashboard URL --trust FILE",
		Short: "Make old evidence verify with the newest trust file",
		Long: `Update the evidence of a release, an index or an approval, so that it verifies with the newest trust file.

After keys or rules have changed, the old keys could have been stolen. Old evidence therefore needs a proof that its
decision was logged while its policy was still in force. This command adds that proof. Run it again after the log's
key or witnesses have changed.

The proof comes from the dashboard, which is not trusted. A file is replaced only if the result verifies with your
trust file, and with the newest policy that a chain of signed policies links to it. A file that already verifies is
left as it is.`,
		Example: `  reprosign evidence update hello.evidence.json --dashboard https://releases.example.org --trust trust.json
  reprosign evidence update archive/*.evidence.json --dashboard https://releases.example.org --trust trust.json`,
		Args: cobra.MinimumNArgs(1),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			files, err := userfile.Expand(args)
			if err != nil {
				return err
			}
			updater, err := a.updater(ctx)
			if err != nil {
				return err
			}
			return a.updateFiles(ctx, updater, files, output)
		}),
	}
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, "trust", "dashboard")
	return cmd
}

func (a *app) updater(ctx context.Context) (*query.ProofUpdater, error) {
	if a.settings.Dashboard == "" {
		return nil, failure.Usagef("setting dashboard is missing; pass --dashboard URL")
	}
	trust, err := a.trust()
	if err != nil {
		return nil, err
	}
	dashboard, err := query.OpenDashboard(a.settings.Dashboard)
	if err != nil {
		return nil, err
	}
	return query.NewProofUpdater(ctx, dashboard, trust)
}

// updateFiles updates each evidence file and prints the results. It continues after a
// failure unless ctx has ended, and returns the most severe error.
func (a *app) updateFiles(ctx context.Context, updater *query.ProofUpdater, files []string, output string) error {
	doc := updateDocument{Schema: "reprosign/evidence-update/v1"}
	var failures []error
	for _, file := range files {
		updated, err := updater.Update(ctx, file)
		result := updatedFile{File: file, Updated: updated}
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			failures, result.Error = append(failures, err), words.Plain(err.Error())
		case output == "json":
		case updated:
			a.Printf("updated: %s", file)
		default:
			a.Printf("up to date: %s", file)
		}
		doc.Files = append(doc.Files, result)
	}
	if output == "json" {
		if err := a.PrintJSON(doc); err != nil {
			return err
		}
	}
	return a.ReportButWorst(failures, exitCode)
}

// explainEvidence adds the known advice, if any, to err, an error from verifying the
// evidence file bundle.
func (a *app) explainEvidence(err error, bundle string) error {
	return a.verifySettings().AdviseUpdate(verify.Explain(err), bundle)
}
