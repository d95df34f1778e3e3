package ledger_test

import (
	"bytes"
	"regexp"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
)

func TestOnlyAnApprovalThatAnEarlierVersionRejectedIsReadAgain(t *testing.T) {
	t.Parallel()
	w, s := sampleLog(t)
	w.Log.Record(t, attest.RecordApproval, w.Coordinator, evidencetest.Permit(t, w.Admins, w.Rollback("unknown", evidencetest.Opened)))
	s.publish(t, w.Log)
	dir := t.TempDir()
	l := mustOpen(t, dir, w.Envelope, s)
	wantSize(t, l, 7)
	l.Close()
	file := read(t, logFile(dir))
	if n := sizeGauge(t, mustOpen(t, keep(t, file), w.Envelope, s)); n != 7 {
		t.Errorf("%v entries were taken from this version's file, want 7", n)
	}

	earlier := asForm1(file, func(line []byte) []byte {
		line = bytes.Replace(line, []byte(`"form":1,`), []byte(`"form":7,`), 1)
		return regexp.MustCompile(`,"knownTypes":\d+`).ReplaceAll(line, nil)
	})
	l = mustOpen(t, keep(t, earlier), w.Envelope, s)
	if n := sizeGauge(t, l); n != 0 {
		t.Errorf("%v entries were taken from the old file", n)
	}
	wantSize(t, l, 7)
}
