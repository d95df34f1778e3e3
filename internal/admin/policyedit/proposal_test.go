package policyedit_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// newProposal returns a proposal that writes to a new directory, and the files with the keys of
// both admins.
func newProposal(t *testing.T) (p policyedit.Proposal, admins []string) {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"admin-1", "admin-2"} {
		admins = append(admins, writeKey(t, dir, "admin "+name))
	}
	return policyedit.Proposal{
		Current: evidencetest.New(t, evidencetest.Options{}).Version, Out: filepath.Join(dir, "next.json"),
		Review: func(_, _ policy.Policy) {}, Note: t.Logf, SignedAlready: func(string) {},
	}, admins
}

func writeKey(t *testing.T, dir, word string) string {
	t.Helper()
	file := filepath.Join(dir, word+".pem")
	if err := config.WriteKey(file, evidencetest.Ed25519(word)); err != nil {
		t.Fatal(err)
	}
	return file
}

func setQuota(n int) policyedit.Change {
	return func(p *policy.Policy) error {
		p.Publishers[0].Quota = n
		return nil
	}
}

func TestAPolicyIsSubmittedWithTheLastSignatureAndNotBefore(t *testing.T) {
	t.Parallel()
	p, admins := newProposal(t)
	submitted := 0
	p.Submit = func(context.Context, string) error { submitted++; return nil }
	for _, step := range []struct {
		keys      []string
		want      policyedit.State
		submitted int
	}{
		{nil, policyedit.Unsigned, 0},
		{admins[:1], policyedit.PartlySigned, 0},
		{admins[:1], policyedit.PartlySigned, 0},
		{admins[1:], policyedit.Submitted, 1},
	} {
		p.Keys = step.keys
		r, err := p.Apply(t.Context(), setQuota(7))
		if err != nil || r.State != step.want || submitted != step.submitted {
			t.Fatalf("with %q: %s, submitted %d times, %v; want %s", step.keys, r.State, submitted, err, step.want)
		}
	}
	if c, err := policyedit.Check(p.Out, "", nil, p.Current.Issued); err != nil || c.Err() != nil || c.Previous != p.Current.Digest {
		t.Errorf("the result follows %v: %v, %v", c.Previous, err, c.Err())
	}
}

func TestASignatureThatIsMadeMeanwhileIsNotLost(t *testing.T) {
	t.Parallel()
	for _, samePolicy := range []bool{true, false} {
		first, admins := newProposal(t)
		draft := testkit.Must(first.Edit(t.Context(), setQuota(7))).File
		second := first
		first.Keys = admins[:1]
		second.Keys = admins[1:]
		first.Confirm = func(ctx context.Context, _ uint64, _ bool) (_ bool, err error) {
			if samePolicy {
				_, err = second.Continue(ctx, draft)
			} else {
				_, err = second.Edit(ctx, setQuota(8))
			}
			return true, err
		}
		r, err := first.Continue(t.Context(), draft)
		if (err == nil && r.State == policyedit.Signed) != samePolicy {
			t.Errorf("the same policy: %t; got %s, %v", samePolicy, r.State, err)
		}
		if stored := testkit.Must(policyedit.Read(first.Out)); !policyedit.HasSigned(stored.Envelope, stored.Admins.Keys[1]) {
			t.Errorf("the same policy: %t; the other admin's signature is lost", samePolicy)
		}
	}
}

func TestNewAdminsCannotSubmitWithoutThePreviousOnes(t *testing.T) {
	t.Parallel()
	p, _ := newProposal(t)
	p.Submit = func(context.Context, string) error { return errors.New("submitted") }
	dir := t.TempDir()
	p.Keys = []string{writeKey(t, dir, "admin carol"), writeKey(t, dir, "admin dave")}
	r, err := p.Edit(t.Context(), func(next *policy.Policy) error {
		next.Admins.Keys[0] = evidencetest.Ed25519Key(t, "admin", "carol").VerifierKey
		next.Admins.Keys[1] = evidencetest.Ed25519Key(t, "admin", "dave").VerifierKey
		return nil
	})
	if err != nil || r.State != policyedit.PartlySigned {
		t.Errorf("got %s, %v", r.State, err)
	}
	if name := p.Current.Admins.Keys[0].Name(); name != "admin-1" {
		t.Errorf("the change reached the policy in force: its first admin is %s", name)
	}
}

func TestSignaturesAreNotAddedToAnotherChange(t *testing.T) {
	t.Parallel()
	p, admins := newProposal(t)
	p.Keys = admins[:1]
	if _, err := p.Apply(t.Context(), setQuota(7)); err != nil {
		t.Fatal(err)
	}
	p.Keys = admins[1:]
	if _, err := p.Apply(t.Context(), setQuota(8)); err == nil || !strings.Contains(err.Error(), "is not replaced") {
		t.Errorf("got %v", err)
	}
}

func TestNothingIsWrittenUnlessTheAdminConfirmsAfterTheReview(t *testing.T) {
	t.Parallel()
	p, admins := newProposal(t)
	var calls []string
	p.Keys = admins
	p.Review = func(_, _ policy.Policy) { calls = append(calls, "review") }
	p.Confirm = func(context.Context, uint64, bool) (bool, error) { calls = append(calls, "confirm"); return false, nil }
	if _, err := p.Edit(t.Context(), setQuota(7)); err == nil || !slices.Equal(calls, []string{"review", "confirm"}) {
		t.Errorf("got %v after %q", err, calls)
	}
	if _, err := os.Stat(p.Out); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%s: %v", p.Out, err)
	}
}

func TestAnIndexOfAnUnknownFormatIsRefused(t *testing.T) {
	t.Parallel()
	p, _ := newProposal(t)
	err := p.Try(func(next *policy.Policy) error {
		return policyedit.AddIndex(next, evidencetest.Suite, policy.Index{Name: "main", Format: "apk"}, policyedit.Signing{Fingerprint: strings.Repeat("A", 40)})
	})
	if !errors.Is(err, indexformat.ErrUnknown) {
		t.Errorf("got %v", err)
	}
}
