package verifycmd

import (
	"fmt"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// FileDocument is the JSON output for a file or a tag.
type FileDocument struct {
	Schema string `json:"schema"`
	verify.Result
}

// FilesDocument is the JSON output for several files.
type FilesDocument struct {
	Schema   string         `json:"schema"`
	Verified bool           `json:"verified"` // true if every file is verified
	Files    []FileDocument `json:"files"`
}

// printVerified prints results in the format output. It returns the most severe error among
// them, and prints the other errors. several selects a [FilesDocument] for JSON output.
func (p Program) printVerified(results []verify.Result, bundle string, several bool, output string) error {
	doc := FilesDocument{Schema: "reprosign/verify-files/v1"}
	var failures []error
	for _, r := range results {
		schema := "reprosign/verify/v1"
		if r.Approval != nil {
			schema = "reprosign/verify-approved/v1" // a distinct schema, so that no consumer mistakes it for a rebuilt file
		}
		doc.Files = append(doc.Files, FileDocument{schema, r})
		if r.Err() != nil {
			failures = append(failures, p.Settings.AdviseUpdate(r.Err(), bundle))
		}
	}
	doc.Verified = failures == nil
	var err error
	switch {
	case output != "json":
		for i := range results {
			p.printChecks(&results[i], i == 0)
		}
	case several:
		err = p.PrintJSON(doc)
	default:
		err = p.PrintJSON(doc.Files[0])
	}
	if err != nil {
		return err
	}
	return p.ReportButWorst(failures, failure.StatusOf)
}

// printChecks prints the checks of a file and, if it is verified, the verdict. All files
// share the checks of the evidence, so those are printed only if first is true.
func (p Program) printChecks(r *verify.Result, first bool) {
	steps, caveats := r.Steps, r.Caveats
	if !first {
		steps, caveats = r.OfFile()
	}
	for _, s := range steps {
		p.PrintStep("ok", s.What+": "+s.Detail)
	}
	p.PrintNotes(caveats)
	if !r.Verified {
		return
	}
	policySuffix := ""
	if serial := r.DecidedUnder(); serial != r.TrustedSerial {
		policySuffix = fmt.Sprintf("; decided under policy %d", serial)
	}
	switch {
	case r.Approval != nil:
		p.printReason(r.Approval)
		p.Printf("%s: %s%s", ApprovedVerdict(r.Approval, r.Unwitnessed()), r.Approval.Title(), policySuffix)
	case r.Index != nil:
		p.Printf("%s: %s%s", Verdict(r.Unwitnessed()), r.Index.Summary, policySuffix)
	default:
		once := ""
		if r.Comparison == verify.BuiltOnce {
			once = "; " + policy.BuiltOnce
		}
		p.Printf("%s: %s of %s %s %s (%s)%s%s", Verdict(r.Unwitnessed()), artifactname.Short(r.Artifact.Name), r.Source, r.Version, r.Architecture, r.Suite, policySuffix, once)
	}
}

// Verdict returns the words that begin the report of a successful verification. unwitnessed
// means that the policy does not require enough independent witnesses to cosign the log.
func Verdict(unwitnessed bool) string {
	if unwitnessed {
		return "verified, unwitnessed"
	}
	return "verified"
}

// BuiltOnce returns the suffix of a verdict on the given number of files, n of which were
// built only once, with no second build to compare. It is empty if n is 0.
func BuiltOnce(n, files int) string {
	switch {
	case n == 0:
		return ""
	case n < files:
		return fmt.Sprintf("; %d of them %s", n, policy.BuiltOnce)
	}
	return "; " + policy.BuiltOnce
}

// ApprovedVerdict is like [Verdict] for an approved file or tag. Its wording differs, so
// that scripts cannot confuse the two verdicts.
func ApprovedVerdict(a *verify.Approval, unwitnessed bool) string {
	if unwitnessed {
		return "verified as " + a.Summary + ", unwitnessed"
	}
	return "verified as " + a.Summary
}

func (p Program) printReason(approval *verify.Approval) {
	p.PrintStep("note", fmt.Sprintf("the approvers' reason: %q", approval.Reason))
}
