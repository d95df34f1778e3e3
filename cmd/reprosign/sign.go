package main

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/approve"
	"github.com/reprosign/reprosign/internal/base/words"
)

// signTimeout is the default time that a command waits for the signature on an approved
// file or tag.
const signTimeout = 30 * time.Minute

func (a *app) signCommand() *cobra.Command {
	s := approve.Signing{Dir: "."}
	var output string
	cmd := &cobra.Command{
		Use:   "sign APPROVAL [FILE]",
		Short: "Have an approved file or Git tag signed",
		Long: `Have a file or a Git tag signed that enough people have approved with reprosign approve. The signer checks the
approval, logs its decision, and signs when the witnesses have seen it. The command verifies signature and evidence
against the trust file before it writes anything. It needs access to the bus, but no key.

For a file, it writes FILE.asc and FILE.evidence.json. The file is hashed here and not uploaded. An existing
signature or evidence that did not come from an approval, for example from a rebuild, is replaced only with --force.
If the same bytes were signed before, the file must have the same name as then.

For a tag, run the command in the repository. It creates the tag there, and writes NAME.evidence.json into the current
directory. It does not push the tag, and never replaces one.

If the command is interrupted or times out, run it again. It always returns the same signature, even after the
approval has expired, unless the file or tag was withdrawn.`,
		Example: `  reprosign sign a.json image.iso
  reprosign sign t.json`,
		Args: cobra.RangeArgs(1, 2),
		RunE: a.runE(func(ctx context.Context, args []string) error {
			s.File = optionalArg(args, 1)
			return a.withResult(output, func() (any, error) { return a.signApproved(ctx, args[0], s) })
		}),
	}
	cmd.Flags().BoolVar(&s.Force, "force", false, "replace a signature or evidence that was not made by approval")
	durationFlag(cmd, &s.Timeout, "timeout", signTimeout, "how long to wait for the signature, and for a server that is unavailable")
	console.OutputFlag(cmd, &output, "text", "json")
	a.addSettingFlags(cmd, append(busSettings, "trust")...)
	return cmd
}

// signApproved requests the signature that the approval in file permits, and returns the
// JSON output. An approval is a statement by several people that a file or Git tag may be
// signed without a rebuild.
func (a *app) signApproved(ctx context.Context, file string, s approve.Signing) (*signDocument, error) {
	approval, err := approve.Read(file)
	if err != nil {
		return nil, err
	}
	c := a.newClient()
	if c.Trust, err = a.trust(); err != nil {
		return nil, err
	}
	a.setDeadline(&s.Timeout)
	// The argument true also fetches the newest policy.
	if err := a.connectClient(ctx, c.Client, true); err != nil {
		return nil, err
	}
	defer c.Conn.Close()
	defer a.watchHealth(ctx, c.Conn)()
	signed, err := approve.Sign(ctx, c.Client, approval, s)
	if err != nil {
		return nil, err
	}
	return a.reportSigned(approval, signed), nil
}

// signDocument is the JSON output of reprosign sign.
type signDocument struct {
	Schema string `json:"schema"`
	// Approval is the digest of the approval in the evidence. If these bytes were signed
	// before, that is the earlier approval.
	Approval    attest.Digest       `json:"approval"`
	Kind        attest.ApprovedKind `json:"kind"`
	Name        string              `json:"name"`
	SHA256      attest.Digest       `json:"sha256"`
	Approvers   []string            `json:"approvers"`
	Certificate string              `json:"certificate"`
	LogIndex    int64               `json:"log_index"`
	Written     []string            `json:"written"`
	Caveats     []string            `json:"caveats"`
}

// reportSigned prints what was signed and which files were written, and returns the JSON
// output.
func (a *app) reportSigned(approval *approve.Approval, signed *approve.Signed) *signDocument {
	r := signed.Report
	a.Printf("%s: signed, verified; %s (%s)", approval.Subject(), r.Decision.Sentence(), strings.Join(r.Decision.Approvers, ", "))
	for _, file := range signed.Written {
		a.Printf("wrote %s", file)
	}
	if r.ID != approval.Envelope.Digest() {
		a.Notef("these bytes were signed before, so the signature and the evidence belong to the earlier approval: %s for the suite %s, of %v, with the reason %q",
			r.Approval.Subject(), r.Approval.Suite, r.Approval.At, r.Approval.Reason)
	}
	a.PrintNotes(r.Caveats())
	if approval.Kind == attest.ApprovedTag {
		a.Hintf("the tag is in this repository; publish it with: git push origin tag %s", words.Shell(approval.Name))
	}
	if a.settings.Dashboard != "" {
		a.Notef("its page is %s/approvals/%v", strings.TrimRight(a.settings.Dashboard, "/"), r.ID)
	}
	return &signDocument{
		"reprosign/sign/v1", r.ID, approval.Kind, approval.Name, approval.SHA256,
		r.Decision.Approvers, r.Decision.Certificate, r.LogIndex, signed.Written, append([]string{}, r.Caveats()...),
	}
}
