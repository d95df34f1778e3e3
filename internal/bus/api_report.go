package bus

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/service/health"
)

const (
	// maxFindings bounds the findings (results of health checks) in a report. A signer's
	// report has one for each certificate.
	maxFindings = 1024
	// maxMonitorReport bounds a monitor's report, in bytes.
	maxMonitorReport = 32 << 10
	// maxHost bounds the name of a host, in bytes.
	maxHost = 255

	// reportTimeout is the timeout for sending a report or a heartbeat. Several attempts
	// fit into [health.SilentAfter], because an attempt may go to a coordinator that hangs.
	reportTimeout = 3 * time.Second
)

// Report is the health report that a signer or a monitor pushes to the coordinators. They
// cannot poll for it, because a request reaches only one of several signers, and the bus
// client avoids unhealthy ones.
type Report struct {
	Health

	Instance health.Instance `json:"instance"`
}

// ReportReply is the reply to a monitor's [Report].
type ReportReply struct {
	Error *Error `json:"error,omitzero"`
}

// ReportAPI is an optional interface of an [API]. It receives the reports that
// [Conn.Report] sends.
type ReportAPI interface {
	Report(ctx context.Context, from Identity, r Report) *Error
}

func (r Report) dispatch(ctx context.Context, api API, from Identity) *Error {
	reportAPI, ok := api.(ReportAPI)
	switch {
	case !ok:
		return Errorf(KindInvalid, "this coordinator takes no reports")
	case len(r.Findings) > maxFindings, len(r.Checkpoint) > translog.MaxCheckpoint:
		return Errorf(KindInvalid, "report has more than %d findings, or a checkpoint of more than %d bytes", maxFindings, translog.MaxCheckpoint)
	case attest.CheckName(r.Instance.ID) != nil, len(r.Instance.Host) > maxHost, !isPlain(r.Instance.Host):
		return Errorf(KindInvalid, "report has an invalid instance")
	case slices.ContainsFunc(r.Findings, func(f health.Finding) bool { return !mayReport(from.Role, f) }):
		return Errorf(KindInvalid, "report has a finding that a %s must not send", from.Role)
	}
	return reportAPI.Report(ctx, from, r)
}

// mayReport reports whether a party with the given role may send f. Every finding needs a
// known level and text without control characters. A monitor is an outsider, so it may send
// only alarms, without an expiry time and without the level Stopped, which would make
// coordinators unready.
func mayReport(role Role, f health.Finding) bool {
	if role != RoleSigner && (f.Topic != health.Alarm || f.Level == health.Stopped || !f.Ends.IsZero()) {
		return false
	}
	return f.Level.AtLeast(health.OK) && isPlain(f.Name+f.Text+f.Advice)
}

func isPlain(text string) bool { return text == words.Plain(text) }

// replyKey is the key of a request's reply subject in the context of its handler.
type replyKey struct{}

// requestingSigner derives the sender of the current request from its reply subject, and
// reports whether the sender is a signer. Parties in other accounts cannot impersonate a
// signer, because the server replaces their reply subjects.
func requestingSigner(ctx context.Context) (Identity, bool) {
	reply, _ := ctx.Value(replyKey{}).(string)
	inbox, _, _ := strings.Cut(reply, ".")
	name, ok := strings.CutPrefix(inbox, Identity{Role: RoleSigner}.inbox())
	return Identity{RoleSigner, name}, ok
}

// dispatch calls the method of api that matches q. Besides requests for policies, the
// policy subject carries the signers' other requests, because it is the only API subject on
// which signers may publish. dispatch refuses these from any other party.
func (q PolicyRequest) dispatch(ctx context.Context, api API) (r PolicyReply) {
	switch signer, isSigner := requestingSigner(ctx); {
	case q.Report == nil && q.Health == nil && q.Revocation == nil && q.Lost == nil:
		r = api.Policies(ctx, q)
	case !isSigner:
		r.Error = Errorf(KindDenied, "only a signer may send report, health, revocation or lost on %s", subjectPolicy)
	case q.Revocation != nil:
		r.Error = api.LogRevocation(ctx, *q.Revocation)
	case q.Lost != nil:
		r.Error = reportLost(ctx, api, signer.Name, *q.Lost)
	case q.Report != nil:
		r.Error = q.Report.dispatch(ctx, api, signer)
	default:
		r.Health, r.Error = q.Health.dispatch(ctx, api)
	}
	return r
}

// Report sends the report of a signer or a monitor. It does not retry.
func (c *Conn) Report(ctx context.Context, r Report) error {
	if c.id.Role == RoleSigner {
		reply, err := callOnce[PolicyReply](ctx, c, subjectPolicy, reportTimeout, PolicyRequest{Report: &r})
		return replyError(err, reply.Error)
	}
	reply, err := callOnce[ReportReply](ctx, c, monitorSubject(c.id.Name), reportTimeout, r)
	return replyError(err, reply.Error)
}

// KeepReporting periodically calls examine and sends the result as a [Report], until ctx
// ends. It does not return or log send errors; the coordinators notice that the reports are
// missing.
func (c *Conn) KeepReporting(ctx context.Context, instance health.Instance, examine func(context.Context) Health) error {
	for {
		pause := health.ReportPause
		// Examine and send only while connected. Retry sooner if the connection is down or
		// the coordinators are unavailable.
		if !c.Connected() || KindOf(c.Report(ctx, Report{Health: examine(ctx), Instance: instance})) == KindUnavailable {
			pause = time.Second
		}
		if err := retry.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}
