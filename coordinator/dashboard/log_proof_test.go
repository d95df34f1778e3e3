package dashboard_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// years is a reader of a log in memory, with real evidence of a release, an index and an approval
// under policy 1.
type years struct {
	blankReader

	t                        *testing.T
	world                    *evidencetest.World
	release, index, approved []byte
	entries                  []coordinator.PolicyEntry
	checkpoints              []coordinator.CheckpointView
	server                   *httptest.Server
}

func newYears(t *testing.T) *years {
	y := &years{t: t, world: evidencetest.New(t, evidencetest.Options{Witnesses: 2, Index: policy.IndexApt, Approvals: true})}
	y.entries = []coordinator.PolicyEntry{{Policy: y.world.Envelope, LogIndex: -1}}
	var err error
	y.release, err = y.world.Release(t, 1).Bundle(t).Encode()
	testkit.Check(t, err)
	y.index, err = y.world.NewIndex().Sign(t).Bundle(t).Encode()
	testkit.Check(t, err)
	y.approved, err = y.world.NewApprovedFile().Sign(t).Bundle(t).Encode()
	testkit.Check(t, err)
	y.server = serve(t, y, io.Discard)
	return y
}

// next logs and publishes the next policy, and returns the trust in it.
func (y *years) next(change func(*policy.Policy)) evidence.Trust {
	w := y.world
	p := w.Policy
	p.Serial, p.Previous = p.Serial+1, w.Version.Digest
	change(&p)
	w.Use(y.t, w.Seal(y.t, p))
	at := w.Log.Record(y.t, attest.RecordPolicy, w.Coordinator, w.Envelope)
	y.entries = append(y.entries, coordinator.PolicyEntry{Policy: w.Envelope, Record: w.Log.Entries[at].Envelope, LogIndex: at})
	y.publish()
	all, _ := y.Policies(y.t.Context())
	trust, err := evidence.Trust{Policy: w.Envelope}.WithHistory(all)
	testkit.Check(y.t, err)
	return trust
}

func (y *years) publish() {
	y.checkpoints = append(y.checkpoints, coordinator.CheckpointView{Size: int64(len(y.world.Log.Leaves)), Note: y.world.Log.Checkpoint(y.t)})
}

func (y *years) replaceWitnesses(p *policy.Policy) {
	y.world.Log.Witnesses = []attest.SigningKey{evidencetest.WitnessKey(y.t, "new-1"), evidencetest.WitnessKey(y.t, "new-2")}
	p.Witnesses = evidencetest.WitnessesOf(y.world.Log.Witnesses...)
}

func (y *years) logKey(origin string) func(*policy.Policy) {
	return func(p *policy.Policy) {
		y.world.Log.Key = evidencetest.Ed25519Key(y.t, "next log", origin)
		p.Log.Key, p.Log.Origin = y.world.Log.Key.VerifierKey, origin
	}
}

func (y *years) Policies(context.Context) (newestFirst []*attest.Envelope, _ error) {
	for _, e := range slices.Backward(y.entries) {
		newestFirst = append(newestFirst, e.Policy)
	}
	return newestFirst, nil
}

func (y *years) PoliciesAfter(_ context.Context, index int64) ([]coordinator.PolicyEntry, error) {
	return slices.DeleteFunc(slices.Clone(y.entries), func(e coordinator.PolicyEntry) bool { return e.LogIndex <= index }), nil
}

func (y *years) CheckpointsOver(_ context.Context, index int64, _ int) ([]coordinator.CheckpointView, error) {
	return slices.DeleteFunc(slices.Clone(y.checkpoints), func(c coordinator.CheckpointView) bool { return c.Size <= index }), nil
}

// Tile serves a log of less than 256 entries.
func (y *years) Tile(_ context.Context, t tlog.Tile) (data []byte, err error) {
	if t.W > len(y.world.Log.Leaves) {
		return nil, coordinator.ErrNotFound
	}
	for _, leaf := range y.world.Log.Leaves[:t.W] {
		if hash := translog.LeafHash(leaf); t.L == 0 {
			data = append(data, hash[:]...)
		} else if data, err = translog.AppendEntry(data, leaf); err != nil {
			return nil, err
		}
	}
	return data, nil
}

func (y *years) Body(context.Context, attest.Digest) ([]byte, error) {
	return nil, coordinator.ErrNotFound
}

func (y *years) ByArtifact(_ context.Context, d attest.Digest) (attest.Digest, error) { return d, nil }

func (y *years) View(context.Context, attest.Digest) (*coordinator.View, error) {
	return &coordinator.View{}, nil
}

func (y *years) Evidence(context.Context, attest.Digest) ([]byte, error) { return y.release, nil }

func (y *years) IndexEvidence(context.Context, attest.Digest) ([]byte, error) { return y.index, nil }

func (y *years) Approved(context.Context, coordinator.ApprovedFilter, int) ([]coordinator.ApprovedView, error) {
	return []coordinator.ApprovedView{{Name: evidencetest.ImageName}}, nil
}

func (y *years) ApprovedSignature(context.Context, attest.Digest) ([]byte, error) {
	return nil, coordinator.ErrNotFound
}

func (y *years) ApprovedEvidence(context.Context, attest.Digest) ([]byte, error) {
	return y.approved, nil
}

// get asks for evidence as curl does.
func (y *years) get(kind, parameters string) httpResponse {
	return sendRequest(y.t, y.server, http.MethodGet, evidencePath(kind)+parameters)
}

func evidencePath(kind string) string {
	return "/api/v1/" + kind + "/" + attest.Digest{1}.String() + "/evidence"
}

func verifies(data string, trust evidence.Trust) error {
	f, err := evidencefile.Parse([]byte(data))
	if err != nil {
		return err
	}
	return f.Verify(trust)
}

func TestServedEvidenceVerifiesWithTheTrustFileOfEveryYear(t *testing.T) {
	t.Parallel()
	y := newYears(t)
	trusts := []evidence.Trust{{Policy: y.world.Envelope}, y.next(func(*policy.Policy) {})}
	if y.get("artifacts", "").body != string(y.release) || y.get("indexes", "").body != string(y.index) {
		t.Error("after a renewal, evidence has a proof that it does not need")
	}
	wantText(t, y.get("artifacts", "?proof=true").body, `"inclusions":`)

	for _, change := range []func(*policy.Policy){y.replaceWitnesses, y.logKey(evidencetest.Origin), y.logKey("next.example.org")} {
		before := y.get("artifacts", "").header.Get("ETag")
		trusts = append(trusts, y.next(change))
		for _, kind := range []string{"releases", "artifacts", "indexes", "approvals"} {
			for i, trust := range trusts {
				if err := verifies(y.get(kind, "").body, trust); err != nil {
					t.Errorf("%s after policy %d, with policy %d: %v", kind, len(trusts), i+1, err)
				}
			}
		}
		now := y.get("artifacts", "").header.Get("ETag")
		y.world.Release(t, 2)
		y.publish()
		if grown := y.get("artifacts", "").header.Get("ETag"); now == before || grown != now {
			t.Errorf("ETags: %s before the policy, %s after it, %s after the log has grown", before, now, grown)
		}
	}
}

func TestTheParameterProofCanLeaveTheProofOut(t *testing.T) {
	t.Parallel()
	y := newYears(t)
	y.next(y.replaceWitnesses)
	if y.get("artifacts", "?proof=false").body != string(y.release) || y.get("artifacts", "?proof=no").status != http.StatusBadRequest {
		t.Error("the parameter proof is not heeded")
	}
}

// update saves evidence, updates the file, and returns what it then holds.
func (y *years) update(data string, trust evidence.Trust) (string, bool, error) {
	path := filepath.Join(y.t.TempDir(), "evidence.json")
	testkit.Check(y.t, os.WriteFile(path, []byte(data), 0o600))
	board, err := query.OpenDashboard(y.server.URL)
	testkit.Check(y.t, err)
	updater, err := query.NewProofUpdater(y.t.Context(), board, trust)
	if err != nil {
		return data, false, err
	}
	updated, failed := updater.Update(y.t.Context(), path)
	after, err := os.ReadFile(path)
	testkit.Check(y.t, err)
	return string(after), updated, failed
}

func TestAnUpdateAddsTheProofAndReplacesAnOutdatedOne(t *testing.T) {
	t.Parallel()
	y := newYears(t)
	first := evidence.Trust{Policy: y.world.Envelope}
	approved, err := y.world.NewApprovedFile().Sign(t).Bundle(t).Encode()
	testkit.Check(t, err)
	saved := []string{string(y.release), string(y.index), string(approved)}
	for _, change := range []func(*policy.Policy){y.replaceWitnesses, y.logKey("next.example.org")} {
		newest := y.next(change)
		for i, trust := range []evidence.Trust{first, newest, first} {
			if err := verifies(saved[i], newest); !errors.Is(err, evidence.ErrNeedsProof) {
				t.Fatalf("before the update: %v", err)
			}
			after, updated, err := y.update(saved[i], trust)
			err = errors.Join(err, verifies(after, newest))
			if err != nil || !updated {
				t.Fatalf("updated: %t, %v", updated, err)
			}
			saved[i], updated, err = y.update(after, trust)
			if err != nil || updated {
				t.Errorf("the second time, updated: %t, %v", updated, err)
			}
		}
	}
}

func TestAnUpdateThatFailsChangesNothingAndSaysWhy(t *testing.T) {
	t.Parallel()
	for want, prepare := range map[string]func(*years) evidence.Trust{
		"the log does not have this decision": func(y *years) evidence.Trust {
			y.world.Log = &evidencetest.Log{Witnesses: y.world.Witnesses, Now: y.world.Log.Now}
			return y.next(y.logKey("restored.example.org"))
		},
		"its policy was not in force then": func(y *years) evidence.Trust {
			ended := *y.world
			y.next(func(*policy.Policy) {})
			var err error
			y.release, err = ended.Release(y.t, 2).Bundle(y.t).Encode()
			testkit.Check(y.t, err)
			return y.next(y.replaceWitnesses)
		},
		"its proof is not signed by the log key and the witnesses": func(y *years) evidence.Trust {
			y.next(func(*policy.Policy) {})
			return y.next(func(p *policy.Policy) {
				y.replaceWitnesses(p)
				y.world.Log.Witnesses = y.world.Witnesses
			})
		},
		"do not match the trust file": func(y *years) evidence.Trust {
			return evidence.Trust{Policy: evidencetest.New(y.t, evidencetest.Options{}).Envelope}
		},
	} {
		y := newYears(t)
		trust := prepare(y)
		after, _, err := y.update(string(y.release), trust)
		if failure.StatusOf(err) != failure.Unverified || !strings.Contains(err.Error(), want) || after != string(y.release) {
			t.Errorf("got %v, want %q and the same file", err, want)
		}
	}
}

func TestAProofHasOnlyPublishedPolicies(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.open("hello", "1.0")
	h.publish()
	h.loosen()
	h.integrate()
	if a := h.get("/api/v1/log/1/proof"); a.status != http.StatusNotFound {
		t.Errorf("before the next policy is published: status %d", a.status)
	}
	h.publish()
	proof, err := evidencefile.ParseProof([]byte(h.page("/api/v1/log/1/proof")))
	testkit.Check(t, err)
	end, err := translog.ParseTLogProof([]byte(proof.Inclusions[0].End))
	testkit.Check(t, err)
	leaf, err := translog.Leaf(proof.Record, h.world.Coordinator.VerifierKey)
	testkit.Check(t, err)
	if _, err := end.Verify(leaf, h.world.Policy.Log.Key); err != nil || end.Index != 2 || len(proof.Policies) != 1 {
		t.Errorf("the end is entry %d, with %d policies: %v", end.Index, len(proof.Policies), err)
	}
}
