package keyprogram

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
)

// probe is a health check as the signer makes it, which may get an earlier answer.
func probe(t *testing.T, d *Device, id string) error {
	t.Helper()
	_, err := d.Signatures(t.Context(), id)
	return err
}

// letTimePass makes all that a device remembers older.
func letTimePass(d *Device, passed time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, remembered := range []map[string]cacheEntry{d.publicKeys, d.signFailures} {
		for id, a := range remembered {
			a.until = a.until.Add(-passed)
			remembered[id] = a
		}
	}
}

func awaitHealth(t *testing.T, d *Device, id string, expected error) {
	t.Helper()
	testkit.Eventually(t, expected.Error(), func() bool { return errors.Is(probe(t, d, id), expected) })
}

func TestFrequentHealthChecksRunTheProgramOnce(t *testing.T) {
	t.Parallel()
	s := newService(t)
	s.runFirst(t, `echo $3 >>"$1/requests"`)
	for range 20 {
		expect(t, probe(t, s.device, "ed"), key.ErrNoCount)
		openKey(t, s.device, "ed")
	}
	if got := strings.Fields(s.read("requests")); len(got) != 1 {
		t.Errorf("the program was run for %q", got)
	}
}

func TestHealthChecksNoticeAFaultAndItsEnd(t *testing.T) {
	t.Parallel()
	s := newService(t)
	expect(t, probe(t, s.device, "ed"), key.ErrNoCount)
	s.runFirst(t, "exit 10")
	letTimePass(s.device, publicKeyTTL)
	awaitHealth(t, s.device, "ed", key.ErrLocked)
	s.runFirst(t, "")
	letTimePass(s.device, fetchErrorTTL)
	awaitHealth(t, s.device, "ed", key.ErrNoCount)
}

func TestAHealthCheckDoesNotWaitForASlowProgram(t *testing.T) {
	t.Parallel()
	s := newService(t)
	expect(t, probe(t, s.device, "ed"), key.ErrNoCount)
	s.runFirst(t, startChild)
	letTimePass(s.device, publicKeyTTL)
	expect(t, probe(t, s.device, "ed"), key.ErrNoCount)
	s.awaitChild(t)
}

func TestASignatureShowsTheEndOfAFaultAtOnce(t *testing.T) {
	t.Parallel()
	s := newService(t)
	k := openKey(t, s.device, "ed")
	s.runFirst(t, "exit 10")
	expect(t, health(t, s.device, "ed"), key.ErrLocked)
	s.runFirst(t, "")
	testkit.Check(t, signError(t, k))
	expect(t, probe(t, s.device, "ed"), key.ErrNoCount)
}

func TestAFailedSignatureCountsForItsKeyOrForTheWholeService(t *testing.T) {
	t.Parallel()
	for status, expected := range map[string]struct{ own, other error }{
		"2": {own: key.ErrMisconfigured, other: key.ErrNoCount},
		"1": {own: key.ErrUnavailable, other: key.ErrUnavailable},
	} {
		s := newService(t)
		k := openKey(t, s.device, "ed")
		s.runFirst(t, `if [ $2 = sign ]; then exit `+status+`; fi`)
		expect(t, signError(t, k), expected.own)
		expect(t, health(t, s.device, "ed"), expected.own)
		expect(t, health(t, s.device, "rsa"), expected.other)
		s.runFirst(t, "")
		testkit.Check(t, signError(t, k))
		expect(t, probe(t, s.device, "ed"), key.ErrNoCount)
		expect(t, probe(t, s.device, "rsa"), key.ErrNoCount)
	}
}

func TestAFailedSignatureThatNobodyRepeatsIsForgotten(t *testing.T) {
	t.Parallel()
	s := newService(t)
	k := openKey(t, s.device, "ed")
	s.runFirst(t, `if [ $2 = sign ]; then exit 1; fi`)
	expect(t, signError(t, k), key.ErrUnavailable)
	letTimePass(s.device, signFailureTTL)
	expect(t, health(t, s.device, "ed"), key.ErrNoCount)
}
