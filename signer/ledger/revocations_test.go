package ledger_test

import (
	"bytes"
	"errors"
	"regexp"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// asForm6 writes a ledger's file as c276df5c would have, which knew no revocations.
func asForm6(file []byte) []byte {
	const skipped = `"kind":"foreign","problem":"statement of a type that does not belong in the log"}}`
	return asForm1(file, func(line []byte) []byte {
		line = bytes.Replace(line, []byte(`{"head":{"form":1,`), []byte(`{"head":{"form":6,`), 1)
		return regexp.MustCompile(`"kind":"revocation".*`).ReplaceAll(line, []byte(skipped))
	})
}

func TestARevocationThatAnEarlierVersionSkippedIsKnownAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	w, s := sampleLog(t)
	w.AppendRevocation(t, w.Certificate, evidencetest.Revoke(t, w.Certificate, evidencetest.Ed25519("openpgp "+evidencetest.Suite)))
	s.publish(t, w.Log)
	dir := t.TempDir()
	l := mustOpen(t, dir, w.Envelope, s)
	wantSize(t, l, 7)
	l.Close()
	l = mustOpen(t, keep(t, asForm6(read(t, logFile(dir)))), w.Envelope, s)
	if n := sizeGauge(t, l); n != 0 {
		t.Errorf("%v entries were taken from the old file", n)
	}
	wantSize(t, l, 7)
	if n := len(testkit.Must(l.Revocations(t.Context()))); n != 1 {
		t.Errorf("%d revocations are known, want 1", n)
	}
}

func TestAnUpgradeKeepsAFileOfForm6ThatHasSkippedNothing(t *testing.T) {
	t.Parallel()
	w, s := sampleLog(t)
	dir := t.TempDir()
	l := mustOpen(t, dir, w.Envelope, s)
	wantSize(t, l, 6)
	l.Close()
	s.fault = errors.New("away")
	if n := sizeGauge(t, mustOpen(t, keep(t, asForm6(read(t, logFile(dir)))), w.Envelope, s)); n != 6 {
		t.Errorf("%v entries were taken from the old file, want 6", n)
	}
}
