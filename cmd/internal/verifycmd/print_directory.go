package verifycmd

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/verify"
)

// GateDocument is the JSON output of verify --dir. A [verify.Gate] is the verdict on a
// whole directory, which serves as a gate before the directory is uploaded.
type GateDocument struct {
	Schema string `json:"schema"`
	verify.Gate
}

// printGate prints the verdict on a directory and each file's error. It returns the whole directory's error.
func (p Program) printGate(g *verify.Gate, dir, output string) error {
	if output != "json" {
		p.printGateChecks(g)
	} else if err := p.PrintJSON(GateDocument{"reprosign/verify-dir/v1", *g}); err != nil {
		return err
	}
	var advice []string // hints already printed; many files may share one
	for _, f := range g.Files {
		if f.Err() == nil {
			continue
		}
		p.Say("error", f.Err().Error())
		for _, hint := range failure.Advice(p.Settings.AdviseUpdate(f.Err(), filepath.Join(dir, f.Path))) {
			if !slices.Contains(advice, hint) {
				advice = append(advice, hint)
				p.Hintf("%s", hint)
			}
		}
	}
	return g.Err()
}

// printGateChecks prints the main checks of each release and approval in g. The verdicts
// follow only if the whole directory is verified.
func (p Program) printGateChecks(g *verify.Gate) {
	var verdicts []string
	printed := map[attest.Digest]bool{} // a release may have its evidence in several files
	for _, r := range g.Releases {
		if printed[r.Release] {
			continue
		}
		printed[r.Release] = true
		p.Printf("release %v: %s", r.Release, r.Title())
		for _, s := range r.Steps {
			if s.What == "verdict" || s.What == "commit" || s.What == "dependencies" { // a directory may have many releases; JSON has all steps
				p.PrintStep("ok", s.What+": "+s.Detail)
			}
		}
		builtOnce := 0
		for _, f := range g.Files {
			if f.Release == r.Release && f.Kind == verify.KindArtifact && f.Verified {
				description := " has the decided bytes and a valid signature, SHA-256 "
				if f.Attached != "" {
					description = " is the decided file with a valid signature attached; it was built with SHA-256 "
				}
				p.PrintStep("ok", "file: "+f.Path+description+f.Artifact.SHA256.String())
				p.PrintNotes(f.Caveats)
				if f.Comparison == verify.BuiltOnce {
					builtOnce++
				}
			}
		}
		p.PrintNotes(r.Caveats)
		if len(r.Missing) > 0 {
			p.Warnf("files of %s are missing from the directory: %s", r.Title(), strings.Join(r.Missing, ", "))
		}
		verdicts = append(verdicts, Verdict(r.Unwitnessed())+": "+words.Count(r.Present(), "file")+" of "+r.Title()+BuiltOnce(builtOnce, r.Present()))
	}
	for _, approval := range g.Approvals {
		p.Printf("approval %v: %s, %s", approval.ID, approval.Title(), approval.Summary)
		for _, f := range g.Files {
			if f.Approval == approval.ID && f.Kind == verify.KindApproved && f.Verified {
				p.PrintStep("ok", "file: "+f.Path+" has the approved bytes and a valid signature, SHA-256 "+approval.SHA256.String())
			}
		}
		p.PrintNotes(approval.Caveats)
		p.printReason(approval.Approval)
		verdicts = append(verdicts, ApprovedVerdict(approval.Approval, approval.Unwitnessed())+": "+approval.Title())
	}
	if g.Verified {
		for _, line := range verdicts {
			p.Printf("%s", line)
		}
	}
}
