package installcheck_test

import (
	"crypto/sha512"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const forgedIndex = "Suite: forged\n"

// publishNext has the package manager store a later index with valid evidence.
func (f *fixture) publishNext() {
	x := f.NewIndex()
	x.Content = append([]byte("Label: next\n"), x.Content...)
	x.Request.File = attest.IndexFile{SHA256: attest.SHA256(x.Content), SHA512: sha512.Sum512(x.Content), Size: int64(len(x.Content))}
	x.Decision.File = x.Request.File
	f.serveIndex(x)
}

func TestAForgedIndexGivesWayToTheLastVerifiedIndex(t *testing.T) {
	t.Parallel()
	for reason, forge := range map[string]func(*fixture){
		"its evidence is missing": func(f *fixture) { f.store(f.index, f.index.Main, forgedIndex) },
		"signed by a program other than reprosign": func(f *fixture) {
			f.store(f.index, f.index.Main, "-----BEGIN PGP SIGNED MESSAGE-----\n\n"+f.storedIndex())
		},
		"the decision has": func(f *fixture) {
			genuine := f.served[evidencelayout.EvidencePath(suite, attest.SHA256([]byte(f.storedIndex())))]
			f.served[evidencelayout.EvidencePath(suite, attest.SHA256([]byte(forgedIndex)))] = genuine
			f.store(f.index, f.index.Main, forgedIndex)
		},
		"continues on the next line": func(f *fixture) {
			f.publishNext()
			f.readErr = errors.New("field sha256 continues on the next line")
		},
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, nil)
			testkit.Check(t, f.enable(f.Envelope))
			genuine := f.storedIndex()
			forge(f)
			refusal := f.wantIndexRefused(reason)
			wantText(t, refusal, "key may be stolen", f.Admins[0].Name(), f.Admins[1].Name())
			if strings.Contains(refusal, "allow") {
				t.Errorf("the refusal suggests allow: %s", refusal)
			}
			if got := f.storedIndex(); got != genuine {
				t.Errorf("the package manager has the index %q", got)
			}
			f.wantRebuilt()
		})
	}
}

func TestAChangedListIsReadAgainAlthoughItsIndexIsTheSame(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.index.Lists = []installcheck.List{{Name: "Packages", File: "Packages"}}
	f.store(f.index, "Packages", "honest")
	testkit.Check(t, f.enable(f.Envelope))
	f.store(f.index, "Packages", "forged")
	f.readErr = errors.New("another digest")
	f.wantIndexRefused("another digest")
}

func TestARestoredIndexHasItsOldTimeAndNoFilesOfTheForgery(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	stored := filepath.Join(f.index.Dir, f.index.Main)
	published := evidencetest.Issued.Time()
	testkit.Check(t, os.Chtimes(stored, time.Time{}, published), f.enable(f.Envelope))
	f.index.Extras = []string{"Translation-en"}
	f.store(f.index, "Translation-en", "forged")
	f.store(f.index, f.index.Main, forgedIndex)
	wantText(t, fmt.Sprint(f.machine.Refresh(t.Context())), "does not verify")
	if got := testkit.Must(os.Stat(stored)).ModTime(); !got.Equal(published) {
		t.Errorf("the index has the time %v, want %v", got, published)
	}
	if osfile.Exists(filepath.Join(f.index.Dir, "Translation-en")) {
		t.Error("a file of the forged index is left")
	}
}

func TestAForgedIndexIsRemovedIfNoneHasVerified(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.store(f.index, f.index.Main, forgedIndex)
	testkit.Check(t, f.enable(f.Envelope))
	f.wantIndexRefused("does not use this source")
	if got := f.storedIndex(); got != "" {
		t.Errorf("the package manager has the index %q", got)
	}
}

// withOtherSigner returns a second policy, in which the signer has another key.
func (f *fixture) withOtherSigner() *attest.Envelope {
	next := f.Policy
	next.Serial = 2
	next.Previous = f.Version.Digest
	next.Signers = []policy.Party{{Key: evidencetest.P256Key(f.t, "later", f.Signer.Name()).VerifierKey, NATS: next.Signers[0].NATS}}
	return f.Seal(f.t, next)
}

func TestAKeptIndexThatNoLongerVerifiesIsNotPutBack(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	f.serveTrust(f.Envelope, f.withOtherSigner())
	f.wantRefused("the index that lists it no longer verifies")
	f.wantIndexRefused("does not use this source")
}

func TestStatusShowsARefusedIndexUntilALaterIndexVerifies(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	f.store(f.index, f.index.Main, forgedIndex)
	f.wantIndexRefused("missing")
	testkit.Check(t, f.machine.Refresh(t.Context())...)
	wantText(t, fmt.Sprint(f.status().Problems), "key may be stolen")
	f.publishNext()
	testkit.Check(t, f.machine.Refresh(t.Context())...)
	if problems := f.status().Problems; problems != nil {
		t.Errorf("the status still has %q", problems)
	}
}

func TestAnIndexWithUnavailableEvidenceIsRefusedWithoutTalkOfTheft(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	f.publishNext()
	f.fetchErr = errors.New("no route")
	if refusal := f.wantIndexRefused("unavailable"); strings.Contains(refusal, "stolen") {
		t.Errorf("the refusal is: %s", refusal)
	}
	wantText(t, fmt.Sprint(f.status().Problems), "unavailable")
}

func TestUnavailableWithdrawalsDoNotBlockANewIndex(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	f.publishNext()
	f.failingPath = evidencelayout.NoticesPath(suite)
	f.wantRebuilt()
}

func TestAForgedIndexStaysIfTheUserWantsOnlyWarnings(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.settings.Warn = true
	testkit.Check(t, f.enable(f.Envelope))
	f.store(f.index, f.index.Main, forgedIndex)
	if v := f.verdict(); v.Refused() {
		t.Errorf("verdict %+v, want only a warning", v)
	}
	wantText(t, fmt.Sprint(f.warnings), "does not verify")
	if got := f.storedIndex(); got != forgedIndex {
		t.Errorf("the package manager has the index %q", got)
	}
}
