package main

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/verify"
)

type gateDocument struct {
	Schema string `json:"schema"`
	verify.Gate
}

// printGate prints the verdict on a directory, and the error of each file. It returns that of the whole.
func (a *app) printGate(g *verify.Gate, dir, output string) error {
	if output != "json" {
		a.printGateChecks(g)
	} else if err := a.printJSON(gateDocument{"reprosign/verify-dir/v1", *g}); err != nil {
		return err
	}
	var advice []string // many files may have the same
	for _, f := range g.Files {
		if f.Err() == nil {
			continue
		}
		a.say("error", f.Err().Error())
		for _, hint := range failure.Advice(a.adviseUpdate(f.Err(), filepath.Join(dir, f.Path))) {
			if !slices.Contains(advice, hint) {
				advice = append(advice, hint)
				a.hint("%s", hint)
			}
		}
	}
	return g.Err()
}

func (a *app) printGateChecks(g *verify.Gate) {
	var verdicts []string
	printed := map[attest.Digest]bool{} // a release may have its evidence in several files
	for _, r := range g.Releases {
		if printed[r.Release] {
			continue
		}
		printed[r.Release] = true
		a.print("release %v: %s", r.Release, r.Title())
		for _, s := range r.Steps {
			if s.What == "verdict" || s.What == "commit" { // a directory may have many releases; JSON has all steps
				a.printStep("ok", s.What+": "+s.Detail)
			}
		}
		for _, f := range g.Files {
			if f.Release == r.Release && f.Kind == verify.KindArtifact && f.Verified {
				has := " has the decided bytes and a valid signature, SHA-256 "
				if f.Attached != "" {
					has = " is the decided file with a valid signature attached; it was built with SHA-256 "
				}
				a.printStep("ok", "file: "+f.Path+has+f.Artifact.SHA256.String())
				a.printNotes(f.Caveats)
			}
		}
		a.printNotes(r.Caveats)
		if len(r.Missing) > 0 {
			a.warn("files of %s are missing from the directory: %s", r.Title(), strings.Join(r.Missing, ", "))
		}
		verdicts = append(verdicts, verdict(r.Unwitnessed())+": "+words.Count(r.Present(), "file")+" of "+r.Title())
	}
	for _, approval := range g.Approvals {
		a.print("approval %v: %s, %s", approval.ID, approval.Title(), approval.Summary)
		for _, f := range g.Files {
			if f.Approval == approval.ID && f.Kind == verify.KindApproved && f.Verified {
				a.printStep("ok", "file: "+f.Path+" has the approved bytes and a valid signature, SHA-256 "+approval.SHA256.String())
			}
		}
		a.printNotes(approval.Caveats)
		a.printReason(approval.Approval)
		verdicts = append(verdicts, approvedVerdict(approval.Approval, approval.Unwitnessed())+": "+approval.Title())
	}
	if g.Verified {
		for _, line := range verdicts {
			a.print("%s", line)
		}
	}
}

func (a *app) printNotes(caveats []string) {
	for _, c := range caveats {
		a.printStep("note", c)
	}
}
