package dashboard

import (
	"context"
	"errors"
	"net/http"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
	"github.com/reprosign/reprosign/internal/format/evidencefile"
)

var evidenceParameters = parameters{
	"proof": "whether the evidence has the proof that it was logged before its policy ended: true or false; " +
		"by default it has the proof if the newest policy requires it",
}

// proofChoice says when evidence whose policy has ended gets its proof.
type proofChoice int

const (
	// proofIfNeeded adds the proof only if a verifier with the newest policy needs it.
	proofIfNeeded proofChoice = iota
	proofAlways
	proofNever
)

// proofChoiceOf returns the choice in the parameter "proof". It ignores other parameters.
func proofChoiceOf(r *http.Request) (proofChoice, error) {
	switch r.URL.Query().Get("proof") {
	case "":
		return proofIfNeeded, nil
	case "true":
		return proofAlways, nil
	case "false":
		return proofNever, nil
	}
	return 0, badRequest("The parameter proof is true or false.")
}

// evidenceFile turns the stored evidence into a download with the given name. It adds a
// proof according to the parameter "proof".
func (b *Board) evidenceFile(r *http.Request, stored []byte, name string) (response.File, error) {
	choice, err := proofChoiceOf(r)
	if err != nil {
		return response.File{}, err
	}
	data, err := b.withProof(r.Context(), stored, choice)
	if err != nil {
		return response.File{}, err
	}
	return response.File{Data: data, ContentType: response.TypeJSON, Cache: response.CacheCheck, Name: name}.Compressed(r)
}

// withProof adds the proof of [coordinator.ProveInTime] to the stored evidence, if its
// policy has ended, choice calls for it, and the proof is available. Otherwise it returns
// stored unchanged.
func (b *Board) withProof(ctx context.Context, stored []byte, choice proofChoice) ([]byte, error) {
	if choice == proofNever {
		return stored, nil
	}
	policies, err := b.reader.Policies(ctx)
	if err != nil {
		return nil, err
	}
	f := toProve(stored, policies, choice)
	if f == nil {
		return stored, nil
	}
	proof, err := coordinator.ProveInTime(ctx, b.reader, f.LogIndex)
	if errors.Is(err, coordinator.ErrNotFound) { // the next policy is not published yet
		return stored, nil
	}
	if err != nil {
		return nil, err
	}
	return f.SetProof(proof)
}

// toProve returns stored in parsed form if it should get a proof, and otherwise nil.
// policies are newest first, and choice is not proofNever. A format that is too new to
// parse is not an error, so that the evidence is still served as stored.
func toProve(stored []byte, policies []*attest.Envelope, choice proofChoice) *evidencefile.File {
	// A policy ends when the next one replaces it. So evidence needs no proof while there
	// is only one policy, or if it is from the newest policy.
	if len(policies) < 2 {
		return nil
	}
	f, err := evidencefile.Parse(stored)
	if err != nil || f.Policy == policies[0].Digest() {
		return nil
	}
	if choice == proofAlways {
		return f
	}
	// For proofIfNeeded, verify the evidence as a user with the newest policy would, and
	// add the proof only if that fails for lack of it.
	newest, err := evidence.Trust{Policy: policies[0]}.WithHistory(policies)
	if err != nil || !errors.Is(f.Verify(newest), evidence.ErrNeedsProof) {
		return nil
	}
	return f
}

// indexEvidence serves the evidence of a signed index.
func (b *Board) indexEvidence(r *http.Request) (any, error) {
	request, err := digestIn(r, "request")
	if err != nil {
		return nil, err
	}
	stored, err := b.reader.IndexEvidence(r.Context(), request)
	if err != nil {
		return nil, err
	}
	return b.evidenceFile(r, stored, "index-"+request.Short()+".evidence.json")
}

var errNoProof = &problem{http.StatusNotFound, "No such proof", "The published log has no policy after this entry, so the policy of that time has not ended."}

// proof serves the proof that an entry was logged before the next policy.
func (b *Board) proof(r *http.Request) (any, error) {
	index, err := logIndexIn(r)
	if err != nil {
		return nil, err
	}
	proof, err := coordinator.ProveInTime(r.Context(), b.reader, index)
	if errors.Is(err, coordinator.ErrNotFound) {
		return nil, errNoProof
	}
	if err != nil {
		return nil, err
	}
	data, err := attest.MarshalCanonical(proof)
	if err != nil {
		return nil, err
	}
	return response.File{Data: data, ContentType: response.TypeJSON, Cache: response.CacheCheck}.Compressed(r)
}
