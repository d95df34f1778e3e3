package coordinator

import (
	"context"
	"crypto/sha512"
	"log/slog"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// fullStore has every file.
type fullStore struct{ Store }

func (fullStore) MissingFiles(context.Context, []bus.RepositoryFile) ([]attest.Digest, error) {
	return nil, nil
}

func (fullStore) Policies(context.Context, uint64) ([]*attest.Envelope, error) { return nil, nil }

func (fullStore) UnpublishedPolicy(context.Context) (uint64, error) { return 0, nil }

func (fullStore) UnpublishedWithdrawal(context.Context) (bool, error) { return false, nil }

// noThefts knows of no stolen key.
type noThefts struct{ Reader }

func (noThefts) StolenFiles(context.Context, uint64) ([]blocked.StolenFile, error) { return nil, nil }

// slowSigner answers when it is told to.
type slowSigner struct {
	Bus

	asked  chan struct{}
	answer chan struct{}
}

func (s slowSigner) Sign(context.Context, bus.SignRequest) (bus.SignReply, error) {
	s.asked <- struct{}{}
	<-s.answer
	return bus.SignReply{Index: &bus.IndexAnswer{}}, nil
}

// Whoever may request an index may have it checked as often as they like: the signer
// must have time for signatures all the same.
func TestChecksOfIndexesLeaveRoomAtTheSigner(t *testing.T) {
	t.Parallel()
	w := evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Suites[0].Indexes = []policy.Index{{Name: "main", Format: policy.IndexApt, Rule: attest.IndexAll, Publishers: []string{"publisher"}}}
		p.Suites[0].Certificates = append(p.Suites[0].Certificates,
			policy.Certificate{Fingerprint: evidencetest.Certify(t, "archive").Fingerprint(), Use: policy.UseIndex, Index: "main"})
	}})
	trust, err := policy.Pin(w.Envelope)
	testkit.Check(t, err)
	const all = 10
	signer := slowSigner{asked: make(chan struct{}, all), answer: make(chan struct{})}
	c, err := New(Config{Store: fullStore{}, Reader: noThefts{}, Bus: signer, Trust: trust, Key: w.Coordinator, Log: slog.New(slog.DiscardHandler)})
	testkit.Check(t, err)
	text := []byte("an index")
	file := attest.IndexFile{SHA256: attest.SHA256(text), SHA512: sha512.Sum512(text), Size: int64(len(text))}
	request, err := attest.IndexRequest{Publisher: "publisher", Suite: evidencetest.Suite, Index: "main", File: file}.Seal(w.Publisher)
	testkit.Check(t, err)
	q := bus.IndexSubmission{Request: request, Files: []bus.RepositoryFile{{SHA256: file.SHA256, Size: file.Size}}, Check: true}
	results := make(chan error, all)
	for range all {
		go func() {
			_, err := c.checkIndex(t.Context(), "publisher", q)
			results <- err
		}()
	}
	for range all - checksWaiting {
		if err := <-results; bus.KindOf(err) != bus.KindUnavailable {
			t.Errorf("one check too many: %v", err)
		}
	}
	for range checksWaiting {
		<-signer.asked
		if len(signer.asked) > 0 {
			t.Error("the signer has two checks at one time")
		}
		signer.answer <- struct{}{}
		if err := <-results; err != nil {
			t.Error(err)
		}
	}
}
