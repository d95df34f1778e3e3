package logkey

import (
	"context"
	"fmt"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/savedtext"
	"github.com/reprosign/reprosign/monitor"
)

const (
	// maxListing bounds one page of a dashboard's list, in bytes.
	maxListing = 1 << 20
	// maxPages bounds how many pages of a list are read.
	maxPages = 200
)

// site is a log together with the dashboard that serves it. Checkpoints and policies are
// verified. The responses of the dashboard's API are not, and serve only to protect
// operators from mistakes.
type site struct {
	*monitor.Log

	source monitor.Source
}

func newSite(source monitor.Source) site { return site{monitor.NewLog(source), source} }

func (s site) get(ctx context.Context, path string, into any) error {
	data, err := s.source.Get(ctx, path, maxListing)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, into); err != nil {
		return fmt.Errorf("reading %s/%s: %w", s.source, path, savedtext.PlainJSONError(err))
	}
	return nil
}

// checkInForce returns an error unless the dashboard reports p as the newest policy.
func (s site) checkInForce(ctx context.Context, p *policy.Version) error {
	var log struct {
		Policy uint64 `json:"policy"`
	}
	if err := s.get(ctx, "api/v1/log", &log); err != nil {
		return err
	}
	switch {
	case log.Policy > p.Serial:
		return failure.Advise(fmt.Errorf("policy %d is superseded: %s is under policy %d", p.Serial, s.source, log.Policy),
			"get the newest policy from the admins")
	case log.Policy < p.Serial:
		return failure.Advise(fmt.Errorf("policy %d is not in force: %s is under policy %d", p.Serial, s.source, log.Policy),
			"submit it first: reprosign submit --policy")
	}
	return nil
}

// checkpoint fetches the newest signed checkpoint, and verifies it under p with
// [openUnder].
func (s site) checkpoint(ctx context.Context, p *policy.Version) ([]byte, error) {
	signed, err := s.Checkpoint(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := openUnder(p, signed); err != nil {
		return nil, failure.Newf(failure.Unverified, "checkpoint of %s: %w", s.source, err)
	}
	return signed, nil
}

// openUnder parses note, a signed checkpoint. It verifies that p's log has signed it, and
// that enough of p's witnesses, if p has any, have cosigned it.
func openUnder(p *policy.Version, note []byte) (translog.Checkpoint, error) {
	c, err := translog.OpenCheckpoint(note, p.Log.Key)
	if err == nil && !p.Witnesses.IsZero() {
		_, _, err = translog.WitnessesOf(p.Witnesses).Time(note)
	}
	return c, err
}

// release is a release as the dashboard lists it.
type release struct {
	ID           attest.Digest `json:"release"`
	Suite        string        `json:"suite"`
	Source       string        `json:"source"`
	Version      string        `json:"version"`
	Architecture string        `json:"architecture"`
	State        bus.State     `json:"state"`
	Policy       struct {
		Serial uint64 `json:"serial"`
	} `json:"policy"`
}

func (r release) String() string {
	return fmt.Sprintf("%s %s %s (%s), release %v, is %s", r.Source, r.Version, r.Architecture, r.Suite, r.ID, r.State)
}

// unsigned lists the releases that are decided, or about to be, and not signed yet. It
// leaves out releases whose policy in chain has another log key than the chain's newest
// policy, because they can never be signed.
func (s site) unsigned(ctx context.Context, chain *policy.Chain) ([]release, error) {
	hasOtherKey := map[uint64]bool{}
	for _, v := range chain.Since(0) {
		hasOtherKey[v.Serial] = v.Log.Key.Fingerprint() != chain.Newest().Log.Key.Fingerprint()
	}
	var unsigned []release
	for _, state := range []bus.State{bus.StateAgreed, bus.StateLogged} {
		releases, err := s.list(ctx, state)
		if err != nil {
			return nil, err
		}
		for _, r := range releases {
			if r.State == state && !hasOtherKey[r.Policy.Serial] {
				unsigned = append(unsigned, r)
			}
		}
	}
	return unsigned, nil
}

// list returns the releases in a state.
func (s site) list(ctx context.Context, state bus.State) ([]release, error) {
	var all []release
	query := "?state=" + string(state)
	for range maxPages {
		var page struct {
			Releases []release `json:"releases"`
			Next     string    `json:"next"`
		}
		if err := s.get(ctx, "api/v1/releases"+query, &page); err != nil {
			return nil, err
		}
		all = append(all, page.Releases...)
		query = page.Next
		if query == "" {
			return all, nil
		}
		if !strings.HasPrefix(query, "?") {
			return nil, fmt.Errorf("%s continues its list at %q, which is not a query", s.source, query)
		}
	}
	return nil, fmt.Errorf("%s lists more than %d pages of releases that are %s", s.source, maxPages, state)
}
