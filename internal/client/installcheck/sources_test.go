package installcheck_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/format/pgpissuer"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// elsewhere is the location of a source that is not enabled.
const elsewhere = "https://elsewhere.example.org/"

// addSource gives the machine a source that is not enabled, whose index the key of a holder has signed.
func (f *fixture) addSource(holder, content string) *installcheck.Index {
	options := openpgp.Options{Created: evidencetest.Opened.Time()}
	signature := testkit.Must(openpgp.SignBytes(f.Certify(f.t, holder), evidencetest.Ed25519("openpgp "+holder), []byte(content), options))
	x := f.newSource(elsewhere)
	x.Signature = "Release.gpg"
	f.store(x, x.Main, content)
	f.store(x, x.Signature, string(openpgp.Armor(signature)))
	f.others = append(f.others, x)
	return x
}

func TestASourceIsCheckedIfTheKeyHasSignedIt(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	f.addSource(evidencetest.IndexName, forgedIndex)
	f.wantIndexRefused("elsewhere.example.org")
}

func TestASecondMirrorNeedsNoEnabling(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	f.addSource(evidencetest.IndexName, f.storedIndex())
	testkit.Check(t, os.RemoveAll(f.index.Dir))
	f.wantRebuilt()
}

// mirrorOf serves other files than the fixture.
func (f *fixture) mirrorOf(served map[string][]byte) *fixture { return &fixture{served: served} }

func TestASecondMirrorMayLagBehind(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	f.addSource(evidencetest.IndexName, f.storedIndex()).Mirror = f.mirrorOf(maps.Clone(f.served))
	f.serveTrust(f.Envelope, f.successor(2))
	f.wantRebuilt()
}

func TestASecondMirrorStandsInForAnUnavailableMirror(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.addSource(evidencetest.IndexName, f.storedIndex()).Mirror = f.mirrorOf(f.served)
	testkit.Check(t, f.enable(f.Envelope))
	testkit.Check(t, f.machine.Refresh(t.Context())...)
	testkit.Check(t, os.Remove(filepath.Join(f.machine.State, name, "evidence", f.pending.SHA256.String()+".json")))
	f.fetchErr = errors.New("no route")
	f.wantRebuilt()
}

func TestASourceOfAnotherKeyIsLeftAlone(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	f.addSource("another vendor", forgedIndex)
	f.wantRebuilt()
}

func TestASourceWithAnUnreadableSignatureIsRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	x := f.addSource("another vendor", forgedIndex)
	f.store(x, x.Signature, "something that only gpg reads")
	f.wantIndexRefused("unknown which key")
}

// keyringOf returns a keyring with the keys of some holders.
func (f *fixture) keyringOf(holders ...string) (k installcheck.Keyring) {
	for _, holder := range holders {
		k.Certificates = append(k.Certificates, pgpissuer.Certificate{pgpissuer.KeyIDOf(f.Certify(f.t, holder).Fingerprint())})
	}
	return k
}

func TestAnUnreadableSignatureMattersOnlyIfTheSourceAcceptsOurKey(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	x := f.addSource("another vendor", forgedIndex)
	f.store(x, x.Signature, "something that only gpg reads")
	f.keyrings[elsewhere] = []installcheck.Keyring{f.keyringOf("another vendor")}
	f.wantRebuilt()

	f.keyrings[elsewhere] = append(f.keyrings[elsewhere], f.keyringOf(evidencetest.IndexName))
	wantText(t, f.wantIndexRefused("unknown which key"), "Signed-By")
}

func TestARetiredKeyIsRememberedAlthoughTheServerWithholdsItsPolicy(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	// Earlier versions of the program stored no keys.
	testkit.Check(t, os.Remove(filepath.Join(f.machine.State, name, "keys.json")))
	rotated := testkit.Must(policy.Parse(f.successor(3).Payload))
	rotated.Previous[0]++
	for i, c := range rotated.Suites[0].Certificates {
		if c.Use == policy.UseIndex {
			rotated.Suites[0].Certificates[i].Fingerprint = f.Certify(t, "next").Fingerprint()
		}
	}
	f.serveTrust(f.Seal(t, rotated))
	testkit.Check(t, os.RemoveAll(f.index.Dir))
	testkit.Check(t, f.machine.Refresh(t.Context())...)
	if got := f.status().Policy; got != 3 {
		t.Fatalf("the policy is %d", got)
	}

	f.addSource(evidencetest.IndexName, forgedIndex)
	refusal := f.wantIndexRefused(elsewhere)
	if strings.Contains(refusal, "somebody else's") {
		t.Errorf("the refusal suggests to forget the key: %s", refusal)
	}
}

func TestAKeyThatNoPolicyNamesIsKnownFromAKeyringAndNeverForgotten(t *testing.T) {
	t.Parallel()
	for where, arrange := range map[string]func(*fixture){
		"of the enabled source": func(f *fixture) {
			chosen := f.keyringOf("future")
			chosen.Chosen = true
			f.keyrings[f.settings.Location] = []installcheck.Keyring{chosen}
		},
		"with a known key": func(f *fixture) {
			f.keyrings[f.settings.Location] = []installcheck.Keyring{f.keyringOf("future", evidencetest.IndexName)}
		},
	} {
		t.Run(where, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, nil)
			testkit.Check(t, f.enable(f.Envelope))
			arrange(f)
			// The server cannot hide the keyring by withholding the index.
			testkit.Check(t, os.RemoveAll(f.index.Dir))
			testkit.Check(t, f.machine.Refresh(t.Context())...)
			clear(f.keyrings)
			testkit.Check(t, f.enable(f.Envelope))
			f.addSource("future", forgedIndex)
			f.wantIndexRefused(elsewhere)
		})
	}
}

func TestAnotherKeyringThatAllSourcesShareIsNotTheRepositorys(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.keyrings[f.settings.Location] = []installcheck.Keyring{f.keyringOf(evidencetest.IndexName), f.keyringOf("another vendor")}
	testkit.Check(t, f.enable(f.Envelope))
	f.addSource("another vendor", forgedIndex)
	f.wantRebuilt()
}

func TestAKeyringFileOfTwoVendorsIsReportedAndCanBeSplit(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.keyrings[f.settings.Location] = []installcheck.Keyring{f.keyringOf(evidencetest.IndexName, "another vendor")}
	f.addSource("another vendor", forgedIndex)
	keyringKeys := filepath.Join(f.machine.State, name, "keyring-keys.json")
	status := testkit.Must(f.machine.Enable(t.Context(), name, f.settings, trustIn(f.Envelope)))
	wantText(t, fmt.Sprint(status.Warnings), elsewhere, "remove its key from that keyring", "rm "+keyringKeys)

	f.keyrings[f.settings.Location] = []installcheck.Keyring{f.keyringOf(evidencetest.IndexName)}
	testkit.Check(t, os.Remove(keyringKeys))
	f.wantRebuilt()
}

func TestAMirrorWithoutEvidenceGetsItFromTheEnabledLocation(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.addSource(evidencetest.IndexName, f.storedIndex()).Mirror = f.mirrorOf(nil)
	testkit.Check(t, os.RemoveAll(f.index.Dir))
	testkit.Check(t, f.enable(f.Envelope))
	f.forgetEvidence()
	f.wantRebuilt()
	if f.warnings != nil {
		t.Errorf("the hook warns: %v", f.warnings)
	}
}

func TestEvidenceThatFailsAtAMirrorComesFromTheEnabledLocation(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	outdated := maps.Clone(f.served)
	outdated[evidencelayout.EvidencePath(suite, f.pending.SHA256)] = []byte("{}")
	f.addSource(evidencetest.IndexName, f.storedIndex()).Mirror = f.mirrorOf(outdated)
	testkit.Check(t, os.RemoveAll(f.index.Dir))
	testkit.Check(t, f.enable(f.Envelope))
	f.wantRebuilt()
}

func TestTheAlarmOfAMirrorLastsUntilThatMirrorIsRemoved(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	f.addSource(evidencetest.IndexName, forgedIndex)
	f.wantIndexRefused(elsewhere)
	f.publishNext()
	testkit.Check(t, f.machine.Refresh(t.Context())...)
	wantText(t, fmt.Sprint(f.status().Problems), elsewhere, "key may be stolen")

	f.others = nil
	testkit.Check(t, f.machine.Refresh(t.Context())...)
	if problems := f.status().Problems; problems != nil {
		t.Errorf("the status still has %q", problems)
	}
}

func TestTheAlarmOfAnEarlierVersionLastsUntilALaterIndexVerifies(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	testkit.Check(t, os.WriteFile(filepath.Join(f.machine.State, name, "alarm.txt"), []byte("the old alarm"), 0o644))
	testkit.Check(t, f.machine.Refresh(t.Context())...)
	wantText(t, fmt.Sprint(f.status().Problems), "the old alarm")

	f.publishNext()
	testkit.Check(t, f.machine.Refresh(t.Context())...)
	if problems := f.status().Problems; problems != nil {
		t.Errorf("the status still has %q", problems)
	}
}

func TestEnablingARefusedSourceEndsItsAlarm(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	f.addSource(evidencetest.IndexName, forgedIndex)
	f.wantIndexRefused(elsewhere)

	f.settings.Location = elsewhere
	f.settings.Warn = true
	second := testkit.Must(f.machine.Enable(t.Context(), "second", f.settings, trustIn(f.Envelope)))
	wantText(t, fmt.Sprint(second.Warnings), "update the package lists")
	if problems := f.status().Problems; problems != nil {
		t.Errorf("the status still has %q", problems)
	}
}

func TestAnIndexIsVerifiedAgainIfAnotherMirrorBringsANewerPolicy(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	testkit.Check(t, f.enable(f.Envelope))
	ahead := f.mirrorOf(maps.Clone(f.served))
	ahead.serveTrust(f.Envelope, f.withOtherSigner())
	f.addSource(evidencetest.IndexName, forgedIndex).Mirror = ahead

	refusal := failure.InlineAdvice(f.machine.Refresh(t.Context())[0]).Error()
	wantText(t, refusal, f.index.Title, "lags behind")
	if strings.Contains(refusal, "stolen") {
		t.Errorf("the refusal is: %s", refusal)
	}
}
