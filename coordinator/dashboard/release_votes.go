package dashboard

import (
	"bytes"
	"maps"
	"net/http"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
)

// votes serves the signed statements of rebuilders about a release as an [evidence.Votes]
// file, with the artifact sets and policies that are needed to check them. It responds with
// 404 while the release's digests are secret.
func (b *Board) votes(r *http.Request) (any, error) {
	v, err := b.disclosedRelease(r)
	if err != nil {
		return nil, err
	}
	id := v.Release
	opening, statements, err := b.reader.Statements(r.Context(), id)
	if err != nil {
		return nil, err
	}
	sets, err := b.reader.Sets(r.Context(), id)
	if err != nil {
		return nil, err
	}
	policies, err := b.reader.Policies(r.Context())
	if err != nil {
		return nil, err
	}
	out := evidence.Votes{MediaType: evidence.VotesMediaType, Opening: opening, Statements: statements, Sets: []attest.Artifacts{}}
	for _, digest := range slices.SortedFunc(maps.Keys(sets), func(a, b attest.Digest) int { return bytes.Compare(a[:], b[:]) }) {
		out.Sets = append(out.Sets, sets[digest])
	}
	slices.Reverse(policies) // now oldest first
	// End the chain of policies with the one under which the release was opened.
	if i := slices.IndexFunc(policies, func(e *attest.Envelope) bool { return e.Digest() == v.Policy }); i >= 0 {
		policies = policies[:i+1]
	}
	out.Policies = policies[max(0, len(policies)-evidence.MaxPolicies):]
	data, err := out.Encode()
	if err != nil {
		return nil, err
	}
	return response.File{Data: append(data, '\n'), ContentType: response.TypeJSON, Cache: response.CacheCheck, Name: plainName(v) + ".votes.json"}.Compressed(r)
}
