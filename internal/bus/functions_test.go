package bus_test

import (
	"context"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// naming is a coordinator that refuses each call with the name of its method. It
// answers only what must succeed before another method is called.
type naming struct {
	bus.Coordinator

	known attest.Digest
}

func named(method string, arguments ...any) *bus.Error {
	return bus.Errorf(bus.KindConflict, "called %s", strings.TrimSpace(fmt.Sprintln(append([]any{method}, arguments...)...)))
}

func (naming) Submit(_ context.Context, p string, _ bus.SubmitRequest) bus.SubmitReply {
	return bus.SubmitReply{Error: named("Submit", p)}
}

func (naming) SubmitPolicy(_ context.Context, p string, e *attest.Envelope) (attest.Digest, *bus.Error) {
	return attest.Digest{}, named("SubmitPolicy", p, e.Digest())
}

func (naming) SubmitIndex(_ context.Context, p string, _ bus.IndexSubmission) (*bus.IndexSubmitted, *bus.Error) {
	return nil, named("SubmitIndex", p)
}

func (naming) CheckIndex(_ context.Context, p string, _ bus.IndexSubmission) (*bus.IndexSubmitted, *bus.Error) {
	return nil, named("CheckIndex", p)
}

func (naming) UploadPiece(_ context.Context, p string, _ bus.Piece) *bus.Error {
	return named("UploadPiece", p)
}

func (naming) DownloadIndexPiece(_ context.Context, p string, _ bus.IndexPiece) ([]byte, *bus.Error) {
	return nil, named("DownloadIndexPiece", p)
}

func (naming) Status(_ context.Context, _ bus.StatusRequest) bus.StatusReply {
	return bus.StatusReply{Error: named("Status")}
}

func (naming) ListReleases(_ context.Context, q bus.ListRequest) ([]*bus.ReleaseStatus, *bus.Error) {
	return nil, named("ListReleases", q.Suite)
}

func (naming) Search(_ context.Context, text string) (bus.Found, *bus.Error) {
	return bus.Found{}, named("Search", text)
}

func (naming) FileDecisions(_ context.Context, _ []string, files []attest.Digest) ([]bus.FileDecision, *bus.Error) {
	return nil, named("FileDecisions", len(files))
}

func (naming) FileOrigins(_ context.Context, _ []string, files []attest.Digest) ([]bus.FileOrigin, *bus.Error) {
	return nil, named("FileOrigins", len(files))
}

func (naming) ReportUpload(_ context.Context, p string, u bus.Upload) *bus.Error {
	return named("ReportUpload", p, u.Request)
}

func (naming) HostRecord(_ context.Context, p string, n bus.IndexName) (bus.HostRecord, *bus.Error) {
	return bus.HostRecord{}, named("HostRecord", p, n.Index)
}

func (naming) ChangedFiles(_ context.Context, _ []string, since int64) (bus.Changes, *bus.Error) {
	return bus.Changes{}, named("ChangedFiles", since)
}

func (naming) Notices(_ context.Context, _ []string, after int64) ([]bus.Notice, *bus.Error) {
	return nil, named("Notices", after)
}

func (naming) IndexEvidence(_ context.Context, d attest.Digest) ([]byte, *bus.Error) {
	return nil, named("IndexEvidence", d)
}

func (naming) Withdraw(_ context.Context, _ bus.WithdrawRequest) bus.WithdrawReply {
	return bus.WithdrawReply{Error: named("Withdraw")}
}

func (naming) SubmitApproval(_ context.Context, e *attest.Envelope) *bus.Error {
	return named("SubmitApproval", e.Digest())
}

func (naming) Exemption(_ context.Context, d attest.Digest) (*attest.Period, *bus.Error) {
	return nil, named("Exemption", d)
}

func (naming) WantedFiles(_ context.Context, r string, _ []attest.Digest) ([]bus.BuildFile, *bus.Error) {
	return nil, named("WantedFiles", r)
}

func (naming) UploadBuildPiece(_ context.Context, r string, _ bus.BuildPiece) *bus.Error {
	return named("UploadBuildPiece", r)
}

func (naming) ReportMissingFile(_ context.Context, r string, m bus.MissingFile) *bus.Error {
	return named("ReportMissingFile", r, m.Reason)
}

func (naming) ClaimComparison(_ context.Context, r string) (*bus.Comparison, *bus.Error) {
	return nil, named("ClaimComparison", r)
}

func (naming) FinishComparison(_ context.Context, r string, _ bus.ComparisonResult) *bus.Error {
	return named("FinishComparison", r)
}

func (naming) Heartbeat(_ context.Context, r string, w bus.Working) *bus.Error {
	return named("Heartbeat", r, w.Agent)
}

func (naming) RequestArtifacts(_ context.Context, q bus.DeliveryRequest) (*bus.Delivery, *bus.Error) {
	return nil, named("RequestArtifacts", q.Release)
}

func (naming) DownloadArtifact(_ context.Context, p bus.ArtifactPiece) ([]byte, *bus.Error) {
	return nil, named("DownloadArtifact", p.Name)
}

func (naming) RequestedReleases(_ context.Context, _ int) ([]attest.Digest, *bus.Error) {
	return nil, named("RequestedReleases")
}

func (naming) OfferArtifacts(_ context.Context, r string, _ bus.Offer) (*bus.ArtifactPiece, *bus.Error) {
	return nil, named("OfferArtifacts", r)
}

func (naming) ReadLog(_ context.Context, _ bus.LogRequest) bus.LogReply {
	return bus.LogReply{Error: named("ReadLog")}
}

func (naming) DownloadPiece(_ context.Context, _ bus.PieceOf) ([]byte, *bus.Error) {
	return nil, named("DownloadPiece")
}

func (n naming) IndexStatus(_ context.Context, d attest.Digest, wait int) (*bus.IndexStatus, *bus.Error) {
	if d == n.known {
		return &bus.IndexStatus{State: bus.IndexSigned}, nil
	}
	return nil, named("IndexStatus", d, wait)
}

func (naming) SubmitApproved(_ context.Context, q bus.ApprovedSubmission) *bus.Error {
	return named("SubmitApproved", q.Approval.Digest(), q.State)
}

func (n naming) ApprovedStatus(_ context.Context, d attest.Digest, wait int) (*bus.ApprovedStatus, *bus.Error) {
	if d == n.known {
		return &bus.ApprovedStatus{State: bus.ApprovedSigned}, nil
	}
	return nil, named("ApprovedStatus", d, wait)
}

func (naming) ApprovedEvidence(_ context.Context, d attest.Digest) ([]byte, *bus.Error) {
	return nil, named("ApprovedEvidence", d)
}

func (n naming) Withdrawable(_ context.Context, d attest.Digest) (*bus.Withdrawable, *bus.Error) {
	if d == n.known {
		return &bus.Withdrawable{}, nil
	}
	return nil, named("Withdrawable", d)
}

// namingSigner is the same for a signer.
type namingSigner struct{ bus.Signer }

func (namingSigner) Sign(_ context.Context, _ bus.SignRequest) bus.SignReply {
	return bus.SignReply{Error: named("Sign")}
}

func (namingSigner) CheckIndex(_ context.Context, e *attest.Envelope) bus.SignReply {
	return bus.SignReply{Error: named("CheckIndex", e.Digest())}
}

func (namingSigner) DecideIndex(_ context.Context, e *attest.Envelope) bus.SignReply {
	return bus.SignReply{Error: named("DecideIndex", e.Digest())}
}

func (namingSigner) SignIndex(_ context.Context, e *attest.Envelope, d attest.Digest) bus.SignReply {
	return bus.SignReply{Error: named("SignIndex", e.Digest(), d)}
}

func (namingSigner) DecideApproved(_ context.Context, e *attest.Envelope, state attest.State) bus.SignReply {
	return bus.SignReply{Error: named("DecideApproved", e.Digest(), state)}
}

func (namingSigner) SignApproved(_ context.Context, e *attest.Envelope, state attest.State) bus.SignReply {
	return bus.SignReply{Error: named("SignApproved", e.Digest(), state)}
}

func errorOf[R any](_ R, err error) error { return err }

func TestFunctionsThatShareASubjectReachTheirOwnMethods(t *testing.T) {
	t.Parallel()
	h, ctx := startTestBus(t), timeoutContext(t)
	known, d, e := digestOf("known"), digestOf("unknown"), envelope(t, "any")
	c, s, p, a := h.Connect(t, one), h.Connect(t, hsm), h.Connect(t, press), h.Connect(t, alpha)
	run(t, func(ctx context.Context) error { return c.ServeAPI(ctx, naming{known: known}) })
	run(t, func(ctx context.Context) error { return c.ServeLog(ctx, naming{}) })
	run(t, func(ctx context.Context) error { return s.ServeSigner(ctx, namingSigner{}) })
	deadline, _ := ctx.Deadline()
	for _, caller := range []*bus.Conn{c, p, a} {
		caller.RepeatUntil(deadline) // until the services are there
	}
	agent, signer := bus.ExplainClient{Conn: a, Rebuilder: "alpha"}, bus.SignerClient{Conn: c}
	file, state := bus.RepositoryFile{SHA256: d, Size: 1}, attest.State{1, 2}
	for _, call := range []struct {
		got  error
		want *bus.Error
	}{
		{errorOf(p.Submit(ctx, "press", bus.SubmitRequest{Request: e})), named("Submit", "press")},
		{errorOf(p.SubmitPolicy(ctx, "press", e)), named("SubmitPolicy", "press", e.Digest())},
		{errorOf(p.SubmitIndex(ctx, "press", bus.IndexSubmission{Request: e})), named("SubmitIndex", "press")},
		{errorOf(p.CheckIndex(ctx, "press", bus.IndexSubmission{Request: e})), named("CheckIndex", "press")},
		{p.UploadPiece(ctx, "press", bus.Piece{PieceOf: bus.PieceOf{File: file}, Data: []byte{0}}), named("UploadPiece", "press")},
		{errorOf(p.OpenIndexFile(ctx, "press", d, file)), named("DownloadIndexPiece", "press")},
		{errorOf(p.Status(ctx, bus.StatusRequest{Release: d})), named("Status")},
		{errorOf(p.ListReleases(ctx, bus.ListRequest{Suite: "stable"})), named("ListReleases", "stable")},
		{errorOf(p.FileDecisions(ctx, []string{"stable"}, []attest.Digest{{1}})), named("FileDecisions", 1)},
		{errorOf(p.FileOrigins(ctx, []string{"stable"}, []attest.Digest{{1}})), named("FileOrigins", 1)},
		{p.ReportUpload(ctx, "press", bus.Upload{Request: d}), named("ReportUpload", "press", d)},
		{errorOf(p.HostRecord(ctx, "press", bus.IndexName{Suite: "stable", Index: "apt"})), named("HostRecord", "press", "apt")},
		{errorOf(p.ChangedFiles(ctx, []string{"stable"}, 0)), named("ChangedFiles", 0)},
		{errorOf(p.Notices(ctx, []string{"stable"}, 0)), named("Notices", 0)},
		{errorOf(p.Search(ctx, "hello=1.0")), named("Search", "hello=1.0")},
		{errorOf(p.IndexStatus(ctx, d, 3)), named("IndexStatus", d, 3)},
		{errorOf(p.IndexEvidence(ctx, known)), named("IndexEvidence", known)},
		{errorOf(p.Withdraw(ctx, bus.WithdrawRequest{Withdrawal: e})), named("Withdraw")},
		{p.SubmitApproval(ctx, e), named("SubmitApproval", e.Digest())},
		{a.SubmitApproved(ctx, bus.ApprovedSubmission{Approval: e, State: state}), named("SubmitApproved", e.Digest(), state)},
		{errorOf(p.ApprovedStatus(ctx, d, 3)), named("ApprovedStatus", d, 3)},
		{errorOf(p.ApprovedEvidence(ctx, known)), named("ApprovedEvidence", known)},
		{errorOf(p.Withdrawable(ctx, d)), named("Withdrawable", d)},
		{errorOf(p.Exemption(ctx, known)), named("Exemption", known)},
		{errorOf(agent.WantedFiles(ctx, []attest.Digest{d})), named("WantedFiles", "alpha")},
		{agent.UploadBuildFile(ctx, bus.BuildFile{Kind: bus.FileLog, File: file}, strings.NewReader("x")), named("UploadBuildPiece", "alpha")},
		{agent.ReportMissingFile(ctx, bus.MissingFile{Reason: "gone"}), named("ReportMissingFile", "alpha", "gone")},
		{errorOf(agent.ClaimComparison(ctx)), named("ClaimComparison", "alpha")},
		{agent.FinishComparison(ctx, bus.ComparisonResult{Outcome: bus.Compared, Text: file}), named("FinishComparison", "alpha")},
		{agent.Heartbeat(ctx, bus.Working{Agent: "first"}), named("Heartbeat", "alpha", "first")},
		{errorOf(p.RequestArtifacts(ctx, "press", bus.DeliveryRequest{Release: d})), named("RequestArtifacts", d)},
		{errorOf(p.DownloadArtifact(ctx, "press", bus.ArtifactPiece{Name: "a", PieceOf: bus.PieceOf{File: file}})), named("DownloadArtifact", "a")},
		{errorOf(a.RequestedReleases(ctx)), named("RequestedReleases")},
		{errorOf(agent.OfferArtifacts(ctx, bus.Offer{Release: d})), named("OfferArtifacts", "alpha")},
		{errorOf(a.ReadLog(ctx, bus.LogRequest{})), named("ReadLog")},
		{errorOf(a.DownloadPiece(ctx, bus.PieceOf{File: file})), named("DownloadPiece")},
		{errorOf(c.Sign(ctx, bus.SignRequest{})), named("Sign")},
		{errorOf(signer.CheckIndex(ctx, e)), named("CheckIndex", e.Digest())},
		{errorOf(signer.DecideIndex(ctx, e)), named("DecideIndex", e.Digest())},
		{errorOf(signer.SignIndex(ctx, e, d)), named("SignIndex", e.Digest(), d)},
		{errorOf(signer.DecideApproved(ctx, e, state)), named("DecideApproved", e.Digest(), state)},
		{errorOf(signer.SignApproved(ctx, e, state)), named("SignApproved", e.Digest(), state)},
	} {
		if call.got == nil || !strings.HasSuffix(call.got.Error(), call.want.Message) {
			t.Errorf("got %v, want %v", call.got, call.want)
		}
	}
}

func TestASubmissionHoldsExactlyOneThing(t *testing.T) {
	t.Parallel()
	e := envelope(t, "any")
	for name, q := range map[string]bus.SubmitRequest{
		"nothing":                  {},
		"a request and a policy":   {Request: e, Policy: e},
		"a policy with a claim":    {Policy: e, Claim: &attest.Claim{}},
		"an index with files":      {Index: &bus.IndexSubmission{}, Files: []bus.RepositoryFile{}},
		"a path as an artifact":    {Deliver: &bus.DeliveryRequest{Names: []string{"../a"}}},
		"a piece past the end":     {Download: &bus.ArtifactPiece{Name: "a", PieceOf: bus.PieceOf{File: bus.RepositoryFile{Size: 1}, Number: 1}}},
		"a piece that is too long": {Piece: &bus.Piece{PieceOf: bus.PieceOf{File: bus.RepositoryFile{Size: 1}}, Data: []byte("two")}},
	} {
		if r := q.Dispatch(t.Context(), naming{}, "press"); r.Error == nil || r.Error.Kind != bus.KindInvalid {
			t.Errorf("%s: got %v, want it invalid", name, r.Error)
		}
	}
}

func TestAHeartbeatHoldsOnlyPlainText(t *testing.T) {
	t.Parallel()
	for _, w := range []bus.Working{{Agent: "a\x1b[2J"}, {Agent: "a\u202e"}, {Agent: "a", State: &bus.AgentState{Version: "1\n", Slots: 1}}} {
		if r := (bus.ExplainRequest{Working: &w}).Dispatch(t.Context(), naming{}, "alpha"); r.Error == nil || !strings.HasPrefix(r.Error.Message, "rebuilder has") {
			t.Errorf("%+v: got %v, want it refused", w, r.Error)
		}
	}
}

func TestSpecificationNamesEverySubjectAndFunction(t *testing.T) {
	t.Parallel()
	spec, err := os.ReadFile("../../docs/spec/bus.md")
	if err != nil {
		t.Fatal(err)
	}
	want := func(text string) {
		t.Helper()
		if !strings.Contains(string(spec), text) {
			t.Errorf("docs/spec/bus.md has no row with %s", text)
		}
	}
	for _, role := range []bus.Role{bus.RoleCoordinator, bus.RoleSigner, bus.RoleRebuilder, bus.RolePublisher} {
		for _, subject := range bus.PermissionsOf(bus.Identity{Role: role, Name: "<" + string(role) + ">"}).Publish {
			if prefix, _, _ := strings.Cut(subject, "*"); !strings.HasPrefix(subject, "$JS.") && !strings.HasPrefix(subject, "js.") {
				want("\n| `" + prefix)
			}
		}
	}
	for _, served := range []reflect.Type{reflect.TypeFor[bus.Coordinator](), reflect.TypeFor[bus.Signer]()} {
		for method := range served.Methods() {
			want("| `" + method.Name + "` |")
		}
	}
}
