package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/release/backlog"
	"github.com/reprosign/reprosign/internal/release/importer"
	"github.com/reprosign/reprosign/internal/release/submit"
)

// submitFlags holds the options of commands that submit a request, and then wait for the
// release or print its state.
type submitFlags struct {
	waitFlags

	wait   bool
	urgent bool
	// noEnvironment is set if the request has no build environment. A suggested local build
	// then needs --no-environment too.
	noEnvironment bool
	// dsc is the source, if it is a .dsc file.
	dsc string
}

// submitDocument is the JSON output of reprosign submit without --wait. For a submitted
// policy, only Schema and Policy are set.
type submitDocument struct {
	Schema  string        `json:"schema"`
	Release attest.Digest `json:"release,omitzero"`
	Request attest.Digest `json:"request,omitzero"`
	Attempt int           `json:"attempt,omitzero"`
	State   bus.State     `json:"state,omitzero"`
	Final   bool          `json:"final,omitzero"`
	Reason  string        `json:"reason,omitzero"`
	Policy  attest.Digest `json:"policy,omitzero"`
}

const schemaSubmit = "reprosign/submit/v1"

func (s *submitFlags) define(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&s.wait, "wait", false, "wait for the release, as reprosign wait does")
	urgentFlag(cmd, &s.urgent)
	s.waitFlags.define(cmd)
}

func urgentFlag(cmd *cobra.Command, urgent *bool) {
	cmd.Flags().BoolVar(urgent, "urgent", false, fmt.Sprintf("skip the queue, and have it built first; allowed for %d releases in 24 hours", backlog.MaxUrgent))
}

// publisherFor validates flags, and returns an unconnected client that is configured for
// them.
func (a *app) publisherFor(flags *submitFlags) (*submit.Client, error) {
	var trust evidence.Trust
	var err error
	switch {
	case flags.wait:
		trust, err = a.prepareWait(&flags.waitFlags)
	case flags.EvidenceDir != "":
		err = failure.Usagef("--evidence is for a release that is signed; add --wait")
	case flags.OutDir != "":
		err = failure.Usagef("--out is for a release that is signed; add --wait, or run reprosign fetch later")
	case flags.BinarySignatures:
		err = failure.Usagef("--binary-signatures requires --wait and --out")
	default:
		err = console.OneOf("output", flags.output, "text", "json")
	}
	if err != nil {
		return nil, err
	}
	c, err := a.newPublisher()
	if err != nil {
		return nil, err
	}
	c.Trust = trust
	c.Urgent = flags.urgent
	return c, nil
}

// followSubmitted waits for the releases in batch if --wait is set. Otherwise it prints
// their current state, which may be final, because the same request may have been submitted
// long ago.
func (a *app) followSubmitted(ctx context.Context, c *submit.Client, batch submit.Batch, flags submitFlags) error {
	if flags.wait {
		c.SetTimeout(flags.timeout) // downloads and uploads do not count
		// Wait does more than wait: it may request further builds of a published package
		// after a conflict, and may withdraw the release of a Git tag on which operators
		// disagree.
		results, err := importer.Wait(ctx, c, batch, flags.WaitOptions)
		if err != nil {
			return err
		}
		// Print the warnings of reprosign build for the downloaded packages.
		c.ReviewFetched(batch, results, flags.Local)
		results = a.explainResults(ctx, c, results)
		a.linkResults(ctx, c, flags.waitFlags, results)
		for _, r := range results {
			if r.Release != nil && r.Release.ContradictsClaim() {
				a.printClaimDifferences(ctx, c, r.Release, flags)
			}
		}
		for i := range results {
			results[i].Err = flags.adviseCleanBuild(c.Invocation, results[i])
		}
		return a.printResults(flags.waitFlags, results)
	}
	var failures []error
	for _, s := range batch.Releases {
		status, err := s.Target().Find(ctx, c.Conn)
		// A failed lookup does not fail the command, because the submission has succeeded.
		if err := a.printSubmitted(s, status, err, flags.output); err != nil {
			failures = append(failures, explainError(ctx, a.inquiry(c.Conn), err))
		}
	}
	return a.ReportButWorst(failures, exitCode)
}

// adviseCleanBuild returns the error to report for r, which is usually r.Err. If the
// release of a .dsc ended in conflict because the publisher's own files (its claim) differ
// from the rebuilders' files, it instead returns an error that advises building the package
// as the rebuilders do, and submitting it again.
func (s *submitFlags) adviseCleanBuild(inv words.Invocation, r submit.WaitResult) error {
	release := r.Release
	if s.dsc == "" || release == nil || release.State != bus.StateConflict || release.Code.Kind != policy.ReasonClaimDiffers {
		return r.Err
	}
	outDir := "built-" + release.Version
	build := []string{"build", s.dsc, "--out", outDir}
	submit := []string{"submit", s.dsc, "--suite", release.Suite, "--claim", outDir, "--wait"}
	if s.OutDir != "" {
		submit = append(submit, "--out", s.OutDir)
	}
	if s.noEnvironment {
		build = append(build, "--no-environment")
		submit = append(submit, "--no-environment")
	} else {
		build = append(build, "--suite", release.Suite)
	}
	return release.NotSigned(fmt.Sprintf("to build it as the rebuilders do, run `%s`, and then `%s`", inv.Here(build...), inv.Here(submit...)))
}

// printSubmitted prints the id and state of the submitted release s. If status is nil,
// statusErr is the reason. It returns an error if the release has ended unsigned.
func (a *app) printSubmitted(s submit.Submitted, status *bus.ReleaseStatus, statusErr error, output string) error {
	doc := submitDocument{Schema: schemaSubmit, Release: s.Release, Request: s.Request, Attempt: s.Attempt}
	var release *query.Release
	if status != nil {
		release = s.Target().Describe(status)
		doc.State = release.State
		doc.Final = release.Final
		doc.Reason = release.Reason
	}
	if output != "json" {
		a.Printf("%v", s.Release)
	} else if err := a.PrintJSON(doc); err != nil {
		return err
	}
	switch {
	case release != nil && release.EndedUnsigned():
		return release.NotSigned()
	case output == "json":
	case release != nil && release.State == bus.StateQueued:
		a.Donef("%s is queued: %s", release.Title(), release.Reason)
		a.Hintf("%s", release.Advice())
	case release != nil && release.State != bus.StateBuilding:
		a.Notef("%s is %s; %s", release.Title(), release.State, release.Advice())
	case release != nil || errors.Is(statusErr, query.ErrUnknown): // opened a moment ago, and not shown yet
		a.Donef("attempt %d at %s %s %s is open; reprosign wait %v returns when it is signed",
			s.Attempt, s.Statement.Source, s.Statement.Version, s.Statement.Architecture, s.Release)
	default:
		a.Warnf("submitted, but the state of the release is not known: %v", statusErr)
	}
	return nil
}
