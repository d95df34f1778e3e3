//go:build e2e

package sequences_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func (in *installation) submit(s step, want verdict) {
	q := in.Request(in.t, versionText(s.request.version), nil)
	r := testkit.Must(attest.ParseRequest(q.Request.Payload))
	r.Source = s.request.source
	if r.Source == tool {
		from := evidencetest.Git()
		from.Image = ""
		r.Recipe = evidencetest.GitRecipe(from)
		r.Recipe.Sources[0].URLs = []string{"file:///hello.pack"}
		r.Recipe.Parameters["rules"] = "1"
		if s.request.qualified {
			r.Recipe.Parameters["rules"] = "2"
		}
	}
	r.Recipe.Parameters["comment"] = in.unique("request")
	q.Claim = in.claimOf(s.request)
	if q.Claim != nil {
		r.Claim = q.Claim.Digest()
	}
	q.Request = testkit.Must(r.Seal(in.Publisher))
	q.Urgent = s.request.urgent
	if want != refuse {
		in.Submit(in.t, q)
		in.requests[s.release] = q
		return
	}
	_, err := in.PublisherConn.Submit(in.t.Context(), in.Publisher.Name(), q)
	if bus.KindOf(err) != bus.KindDenied {
		in.t.Fatalf("the model refuses the last step's request, but the coordinator answers: %v", err)
	}
}

func (in *installation) claimOf(q request) *attest.Claim {
	switch q.claim {
	case trueClaim:
		return evidencetest.Claim(in.t, in.build(q, "").Artifacts)
	case partialClaim:
		return evidencetest.PartialClaim(in.t, in.build(q, "").Artifacts[len(q.files)-1:])
	case falseClaim:
		return evidencetest.Claim(in.t, in.build(q, "the publisher's").Artifacts)
	default:
		return nil
	}
}

// submitAgain signs the same request with the publisher's present key.
func (in *installation) submitAgain(number int) {
	q := in.requests[number]
	r := testkit.Must(attest.ParseRequest(q.Request.Payload))
	q.Request = testkit.Must(r.Seal(in.Publisher))
	in.Submit(in.t, q)
}

// build returns the files of a request. With a flaw, they have other content than in an honest build.
func (in *installation) build(q request, flaw string) (b harness.Built) {
	for _, f := range q.files {
		name := f.name
		if q.qualified {
			name = strings.Join([]string{q.source, versionText(q.version), evidencetest.Architecture, name}, "@")
		}
		f.variant += flaw
		artifact, state := in.hash(f, name, "deb")
		b.Artifacts = append(b.Artifacts, artifact)
		b.States = append(b.States, state)
	}
	return b
}

func (in *installation) status(id attest.Digest) *harness.Status {
	return in.Await(in.t, id, "to be known", func(*harness.Status) bool { return true })
}

// newestAttempt returns the status of a release's newest attempt, or of its request if it was never opened.
func (in *installation) newestAttempt(number int) *harness.Status {
	s := in.status(in.requests[number].Request.Digest())
	if s.Newest == s.Release {
		return s
	}
	return in.status(s.Newest)
}

func (in *installation) takesVotes(s *harness.Status) bool {
	isUndecided := s.State == bus.StateBuilding || s.State == bus.StateHeld
	return isUndecided && s.PolicySerial == in.Policy.Serial
}

// awaitReleases waits until the coordinator has opened and ended the same requests as the model.
// The next step could otherwise overtake the queue.
func (in *installation) awaitReleases(m *model) {
	for _, number := range m.releasesThat(release.takesVotes) {
		in.awaitAttempt(number)
	}
	for _, number := range m.releasesThat(func(r release) bool { return r.expired && !r.withdrawn }) {
		testkit.Eventually(in.t, fmt.Sprintf("the end of release %d", number), func() bool { return in.newestAttempt(number).Final })
	}
	for _, number := range m.releasesThat(release.isQueued) {
		if s := in.newestAttempt(number); s.State != bus.StateQueued {
			in.t.Fatalf("the model has release %d in the queue, but it is %s: %s", number, s.State, s.Reason)
		}
	}
}

// awaitAttempt waits until the coordinator has opened a release under the newest policy.
func (in *installation) awaitAttempt(number int) {
	testkit.Await(in.t, fmt.Sprintf("an attempt at release %d under the newest policy", number), func() error {
		attempt := in.newestAttempt(number)
		if in.takesVotes(attempt) {
			return nil
		}
		if attempt.Final && attempt.Newest == attempt.Release {
			in.t.Fatalf("the model has release %d open, but it is %s: %s", number, attempt.State, attempt.Reason)
		}
		return fmt.Errorf("it is %s: %s", attempt.State, attempt.Reason)
	})
}

func (in *installation) vote(s step, r release, want verdict) {
	attempt := in.newestAttempt(s.release)
	if !r.takesVotes() && !in.takesVotes(attempt) {
		return
	}
	id := attempt.Release
	for i, operator := range s.operators {
		isLast := i == len(s.operators)-1
		if isLast && want == sign {
			in.signatures.allow(id)
		}
		in.castVote(id, operator, s, r)
	}
	if want == wait {
		in.checkStillOpen(id)
		return
	}
	in.awaitResult(id, want)
}

func (in *installation) voteLate(s step, r release) {
	in.castVote(in.newestAttempt(s.release).Release, s.operators[0], s, r)
}

// castVote publishes an operator's vote, and waits for the coordinator's receipt or
// rejection.
func (in *installation) castVote(id attest.Digest, operator int, s step, r release) {
	rebuilder := in.Rebuilders[operator]
	flaw := ""
	if s.answer() == differs {
		flaw = rebuilder.Name()
	}
	v := in.Statement(in.t, id, rebuilder, in.build(r.request, flaw), func(built *attest.Rebuild) {
		if s.kind == voteAgain { // the vote states the true times of the build, which are before the opening
			built.Started = in.began - 2
			built.Finished = in.began - 1
		}
	})
	in.Publish(in.t, rebuilder.Name(), v)
	testkit.Eventually(in.t, "the answer to a vote of "+rebuilder.Name(), func() bool {
		rejected, counted, late := in.Answers(in.t, rebuilder.Name(), v.Envelope.Digest())
		return len(rejected) > 0 || slices.Contains(slices.Concat(counted, late), v.Envelope.Digest())
	})
}

// checkStillOpen waits until the coordinator has evaluated the release's votes, and fails
// the test if it has closed voting. It queries the database, because no status shows
// whether a release has been evaluated.
func (in *installation) checkStillOpen(id attest.Digest) {
	var isDue, isClosed bool
	testkit.Eventually(in.t, "the verdict on the votes", func() bool {
		in.query(`SELECT COALESCE(due_at <= now(), false), closed_at IS NOT NULL FROM reprosign.releases WHERE id = $1`, id, &isDue, &isClosed)
		return !isDue
	})
	if isClosed {
		in.t.Fatalf("the model has the release wait, but the coordinator asks for its signature: %s", in.status(id).Reason)
	}
}

// query runs a statement about a release in the installation's database, and reads one row.
func (in *installation) query(statement string, id attest.Digest, row ...any) {
	ctx := in.t.Context()
	conn, err := pgx.Connect(ctx, in.DSN)
	testkit.Check(in.t, err)
	defer func() { testkit.Check(in.t, conn.Close(ctx)) }()
	testkit.Check(in.t, conn.QueryRow(ctx, statement, id[:]).Scan(row...))
}

// passDeadline makes the coordinator evaluate a release as it does at the attempt's
// deadline, and compares the result with want.
func (in *installation) passDeadline(number int, want verdict) {
	id := in.newestAttempt(number).Release
	if want == sign {
		in.signatures.allow(id)
	}
	in.clock.deadlines.Pass(in.t, in.DSN, id)
	if want != wait {
		in.awaitResult(id, want)
		return
	}
	result := in.Await(in.t, id, "to be followed by another attempt", func(s *harness.Status) bool { return s.Final || s.Newest != id })
	in.compare(want, result.State == bus.StateSigned, result.Reason)
}

// awaitResult waits until a release is signed or refused.
func (in *installation) awaitResult(id attest.Digest, want verdict) {
	// The coordinator retries a signer that refuses for most of a minute. One refusal is
	// enough here.
	result := in.Await(in.t, id, "to be signed or refused", func(s *harness.Status) bool {
		hasEnded := s.Final || s.State == bus.StateExpired
		return hasEnded || want == refuse && in.signatures.isRefused(id)
	})
	in.compare(want, result.State == bus.StateSigned, result.Reason)
	if want == sign {
		in.keepEvidence(id)
	} else if result.State != bus.StateWithdrawn {
		// Otherwise a later step could let the release be signed at a moment that the model cannot know.
		in.withdraw(id, statement.Withdrawal{OnlyRelease: true})
	}
}

func (in *installation) keepEvidence(release attest.Digest) {
	testkit.Eventually(in.t, "the evidence of a signed release", func() bool {
		reply, err := in.PublisherConn.Status(in.t.Context(), bus.StatusRequest{Release: release, Evidence: true})
		testkit.Check(in.t, err)
		in.write(in.evidence, release.String()+".evidence.json", reply.Evidence)
		return len(reply.Evidence) > 0
	})
}
