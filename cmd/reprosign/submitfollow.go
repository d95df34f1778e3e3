package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/archive"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/failure"
)

// afterwards is what a command does once its request is submitted: it waits for
// the release, or says how it stands.
type afterwards struct {
	wait    bool
	waiting waiting
}

type submitDocument struct {
	Schema  string        `json:"schema"`
	Release attest.Digest `json:"release,omitzero"`
	Request attest.Digest `json:"request,omitzero"`
	Attempt int           `json:"attempt,omitzero"`
	State   string        `json:"state,omitzero"`
	Final   bool          `json:"final,omitzero"`
	Reason  string        `json:"reason,omitzero"`
	Policy  attest.Digest `json:"policy,omitzero"`
}

const schemaSubmit = "reprosign/submit/v1"

func (w *afterwards) flags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&w.wait, "wait", false, "wait for the release, as reprosign wait does")
	w.waiting.flags(cmd, "signed")
	outputFlag(cmd, &w.waiting.output, "text", "json", "github")
}

// prepareAfterwards checks the flags before anything is sent.
func (a *app) prepareAfterwards(w *afterwards) error {
	if w.wait {
		return a.prepareWait(&w.waiting)
	}
	if w.waiting.evidence != "" {
		return failure.Usagef("--evidence is for a release that is signed; add --wait")
	}
	return oneOf("output", w.waiting.output, "text", "json")
}

// submitted is a request with the coordinator's answer.
type submitted struct {
	request *attest.Envelope
	reply   bus.SubmitReply
	try     archive.Try // as in wantedRelease
}

func (s submitted) target() target {
	return target{given: s.reply.Release.String(), digest: s.reply.Release, request: s.request.Digest()}
}

// follow waits for the release of a request, or says how it stands: the same
// request may have been submitted long ago.
func (a *app) follow(ctx context.Context, conn *bus.Conn, w afterwards, sealed *attest.Envelope, of bus.SubmitReply) error {
	return a.followAll(ctx, conn, w, []submitted{{request: sealed, reply: of}})
}

// followAll does the same for several releases.
func (a *app) followAll(ctx context.Context, conn *bus.Conn, w afterwards, all []submitted) error {
	var targets []target
	var failures []error
	for _, s := range all {
		if w.wait {
			if s.try.Name == "" { // else tries.exhaust has named it
				a.hint("submitted as release %v; if this is interrupted, continue with reprosign wait", s.reply.Release)
			}
			targets = append(targets, s.target())
		} else if err := a.tell(ctx, conn, w.waiting.output, s); err != nil {
			failures = append(failures, err)
		}
	}
	if w.wait {
		return a.wait(ctx, conn, w.waiting, targets)
	}
	return a.reportButWorst(failures)
}

// tell prints a release and how it stands.
func (a *app) tell(ctx context.Context, conn *bus.Conn, output string, s submitted) error {
	request, err := attest.ParseRequest(s.request.Payload)
	if err != nil {
		return err
	}
	of := s.reply
	doc := submitDocument{Schema: schemaSubmit, Release: of.Release, Request: s.request.Digest(), Attempt: of.Attempt}
	reply, err := conn.Status(ctx, bus.StatusRequest{Release: of.Release})
	var release *releaseDocument
	if err == nil && reply.Release != nil {
		release = documentOf(reply.Release)
		doc.State, doc.Final, doc.Reason = release.State, release.Final, release.Reason
	}
	if output == "json" {
		if err := a.printJSON(doc); err != nil {
			return err
		}
	} else {
		a.print("%v", of.Release)
	}
	switch {
	case release != nil && release.endedUnsigned():
		return release.notSigned()
	case output == "json":
	case release != nil && release.State != "building":
		a.hint("%s is %s; %s", release.title(), release.State, next(release))
	case release != nil || bus.KindOf(err) == bus.KindNotFound: // opened a moment ago, and not to be seen yet
		a.hint("attempt %d at %s %s %s is open; reprosign wait %v returns when it is signed",
			of.Attempt, request.Source, request.Version, request.Architecture, of.Release)
	default:
		a.warn("submitted, but the state of the release is not known: %v", err)
	}
	return nil
}
