package setup

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAWitnessLeavesTheLogThatARestoreHasEndedAndRefusesARival(t *testing.T) {
	t.Parallel()
	w, dir := evidencetest.New(t, evidencetest.Options{}), filepath.Join(t.TempDir(), "witness")
	restore := func(serial uint64, before *attest.Envelope) (*attest.Envelope, string) {
		next := w.Policy
		next.Serial, next.Previous, next.Log.Origin = serial, before.Digest(), RestoredOrigin(serial, next.Log.Origin)
		next.Log.Key = evidencetest.Ed25519Key(t, "log", next.Log.Origin).VerifierKey
		return w.Seal(t, next), next.Log.Key.String()
	}
	join := func(newest *attest.Envelope, history ...*attest.Envelope) error {
		data, err := encodePolicy(newest)
		if history != nil {
			data, err = evidence.Trust{Policy: newest, History: history}.Encode()
		}
		testkit.Check(t, err)
		file := filepath.Join(t.TempDir(), policyFile)
		testkit.Check(t, os.WriteFile(file, data, public))
		_, err = quiet(new([]string)).Join(t.Context(), JoinOptions{Invitation: file, Dir: dir, Role: witnessName, Name: "w.example.net", URL: "https://w.example.net"})
		return err
	}
	cosignsOnly := func(key string) {
		t.Helper()
		if settings := contents(t, dir)[witnessSettings]; !strings.Contains(settings, "logs = ['"+key+"']") {
			t.Errorf("expected only %s in:\n%s", key, settings)
		}
	}
	testkit.Check(t, join(w.Envelope))
	first, key := restore(20310101000000, w.Envelope)
	testkit.Check(t, join(first))
	cosignsOnly(key)

	before := contents(t, dir)
	rival, _ := restore(20320101000000, w.Envelope)
	if join(rival) == nil || join(rival, w.Envelope) == nil || !maps.Equal(before, contents(t, dir)) {
		t.Error("a second restore of the first backup was accepted")
	}
	second, _ := restore(20330101000000, first)
	third, key := restore(20340101000000, second)
	testkit.Check(t, join(third, w.Envelope, first, second))
	cosignsOnly(key)
}
