package harness

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Request returns a signed release request for version. If claimed is not nil, the request
// includes a claim that the publisher's own build gave exactly those artifacts.
func (h *Installation) Request(t *testing.T, version string, claimed attest.Artifacts) bus.SubmitRequest {
	t.Helper()
	r := attest.Request{
		Publisher: h.Publisher.Name(), Suite: evidencetest.Suite, Source: evidencetest.Source, Version: version,
		Architecture: evidencetest.Architecture, Recipe: attest.Recipe{
			Backend: "command", Parameters: map[string]string{"executable": "build"},
			Sources: []attest.Source{{Name: "hello.tar.xz", SHA256: attest.SHA256([]byte("source " + version)), Size: 6, URLs: []string{"file:///hello.tar.xz"}}},
		},
	}
	out := bus.SubmitRequest{}
	if claimed != nil {
		set, err := claimed.SetDigest()
		testkit.Check(t, err)
		out.Claim = &attest.Claim{Salt: attest.SHA256([]byte("salt of " + version)), Set: set}
		r.Claim = out.Claim.Digest()
	}
	var err error
	if out.Request, err = r.Seal(h.Publisher); err != nil {
		t.Fatal(err)
	}
	return out
}

// Submit submits a request and returns its release.
func (h *Installation) Submit(t *testing.T, r bus.SubmitRequest) attest.Digest {
	t.Helper()
	return h.Ask(t, r).Release
}

// Ask submits r as the publisher and returns the reply. It retries while no coordinator is
// available, because one may still be starting.
func (h *Installation) Ask(t *testing.T, r bus.SubmitRequest) (reply bus.SubmitReply) {
	t.Helper()
	testkit.Await(t, "submitted", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), RequestTimeout)
		defer cancel()
		var err error
		reply, err = h.PublisherConn.Submit(ctx, h.Publisher.Name(), r)
		if err != nil && bus.KindOf(err) != bus.KindUnavailable {
			t.Fatalf("submitting: %v", err)
		}
		return err
	})
	return reply
}

// Built is the output of a fake build: the files' contents, their artifacts, and the
// intermediate hash states from which the signer can sign them without having the files.
type Built struct {
	Files     [][]byte
	Artifacts attest.Artifacts
	States    []attest.State
}

// Build generates fake files for version, with the given names or two default deb names. A
// different salt gives different contents under the same names.
func Build(t *testing.T, version, salt string, names ...string) Built {
	t.Helper()
	if len(names) == 0 {
		names = []string{"hello-doc_" + version + "_all.deb", "hello_" + version + "_amd64.deb"}
	}
	slices.Sort(names)
	var b Built
	for _, name := range names {
		file := bytes.Repeat(fmt.Appendf(nil, "%s %s %s\n", name, version, salt), 20)
		a, state, err := attest.HashArtifact(bytes.NewReader(file), name, "deb")
		testkit.Check(t, err)
		b.Files, b.Artifacts, b.States = append(b.Files, file), append(b.Artifacts, a), append(b.States, state)
	}
	return b
}

// Statement returns a vote for b in release, signed with key. The change functions can
// modify the statement before it is signed.
func (h *Installation) Statement(t *testing.T, release attest.Digest, key attest.SigningKey, b Built, change ...func(*attest.Rebuild)) bus.Vote {
	t.Helper()
	set, err := b.Artifacts.SetDigest()
	testkit.Check(t, err)
	now := attest.At(time.Now())
	r := attest.Rebuild{
		Release: release, Rebuilder: key.Name(), Outcome: attest.Built, Set: set, Isolation: attest.IsolationBwrap,
		Started: now - 1, Finished: now,
	}
	for _, f := range change {
		f(&r)
	}
	e, err := r.Seal(key)
	testkit.Check(t, err)
	v := bus.Vote{Envelope: e}
	if r.Outcome == attest.Built {
		v.Artifacts, v.States = b.Artifacts, b.States
	}
	return v
}

// Failed returns a change for [Installation.Statement] that turns the vote into a failure
// statement with the given outcome. source is the statement's subject; see [SourceDigest].
func Failed(outcome attest.Outcome, source attest.Digest) func(*attest.Rebuild) {
	return func(r *attest.Rebuild) { r.Outcome, r.Set, r.Source = outcome, attest.Digest{}, source }
}

// Encoded returns a vote as it is sent on the bus.
func Encoded(t *testing.T, v bus.Vote) bus.EncodedVote {
	t.Helper()
	e, err := bus.EncodeVote(v)
	testkit.Check(t, err)
	return e
}

// Publish sends a vote as a rebuilder does.
func (h *Installation) Publish(t *testing.T, rebuilder string, v bus.Vote) {
	t.Helper()
	h.Send(t, rebuilder, Encoded(t, v))
}

// Send publishes an encoded vote. Like a rebuilder, it retries while the bus is
// unavailable.
func (h *Installation) Send(t *testing.T, rebuilder string, v bus.EncodedVote) {
	t.Helper()
	testkit.Eventually(t, "vote of "+rebuilder+" published", func() bool {
		err := h.Agents[rebuilder].PublishVote(t.Context(), rebuilder, v)
		if err != nil && bus.KindOf(err) != bus.KindUnavailable {
			t.Fatalf("publishing a vote of %s: %v", rebuilder, err)
		}
		return err == nil
	})
}

// VoteAll publishes a vote for b from every rebuilder.
func (h *Installation) VoteAll(t *testing.T, release attest.Digest, b Built) {
	t.Helper()
	for _, key := range h.Rebuilders {
		h.Publish(t, key.Name(), h.Statement(t, release, key, b))
	}
}

// Answers asks the coordinator, as rebuilder, what became of statements, and verifies the
// signed responses. It returns the rejections by statement, and the statements that
// receipts list as counted or as late.
func (h *Installation) Answers(t *testing.T, rebuilder string, statements ...attest.Digest) (rejected map[attest.Digest]attest.Rejection, counted, late []attest.Digest) {
	t.Helper()
	reply, err := h.Agents[rebuilder].AskReceipts(t.Context(), rebuilder, bus.ReceiptsRequest{Statements: statements})
	if err != nil {
		t.Fatalf("asking for receipts: %v", err)
	}
	rejected = map[attest.Digest]attest.Rejection{}
	for _, e := range reply.Envelopes {
		if r, err := attest.OpenReceipt(e, h.Version.CoordinatorKey); err == nil {
			counted, late = append(counted, r.Counted...), append(late, r.Late...)
			continue
		}
		r, err := attest.OpenRejection(e, h.Version.CoordinatorKey)
		if err != nil {
			t.Fatalf("neither a receipt nor a rejection: %v", err)
		}
		rejected[r.Statement] = r
	}
	return rejected, counted, late
}

// SourceDigest returns the source digest of r's recipe, which is the subject of a failure
// statement.
func SourceDigest(t *testing.T, r bus.SubmitRequest) attest.Digest {
	t.Helper()
	request, err := attest.ParseRequest(r.Request.Payload)
	testkit.Check(t, err)
	d, err := request.Recipe.SourceDigest()
	testkit.Check(t, err)
	return d
}

// Report delivers a failure statement from h.Rebuilders[i] directly to the coordinator, and
// returns it. r is the request of release. The statement has the given outcome and
// environment.
func (h *Installation) Report(t *testing.T, release attest.Digest, i int, r bus.SubmitRequest, outcome attest.Outcome, environment map[string]string) bus.Vote {
	t.Helper()
	v := h.Statement(t, release, h.Rebuilders[i], Build(t, "1.0", ""), Failed(outcome, SourceDigest(t, r)), func(r *attest.Rebuild) { r.Environment = environment })
	h.Deliver(t, Message(t, h.Rebuilders[i].Name(), v))
	return v
}

// SubmitSeveral submits n versions, and returns their release ids and a fake build for
// each.
func (h *Installation) SubmitSeveral(t *testing.T, n int) (releases []attest.Digest, builds []Built) {
	t.Helper()
	for i := range n {
		version := fmt.Sprintf("%d.0", i+1)
		builds = append(builds, Build(t, version, ""))
		releases = append(releases, h.Submit(t, h.Request(t, version, nil)))
	}
	return releases, builds
}
