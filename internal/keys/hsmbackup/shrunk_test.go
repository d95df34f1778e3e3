package hsmbackup

import "testing"

func TestABackupWithFewerEntriesThanTheOneBeforeIsReported(t *testing.T) {
	d := Dir(t.TempDir())
	for i, step := range []struct {
		data   []byte
		shrunk bool
	}{
		{framed(0, 5), false},
		{framed(1, 4), true}, // though its version has more fields
		{framed(1, 4), false},
		{framed(1, 6), false},
		{[]byte(header + "\x09unknown"), false},
	} {
		b := example()
		b.Data = step.data
		store(t, d, b, i == 0, 0)
		if got := d.Shrunk(); (got != "") != step.shrunk {
			t.Errorf("backup %d: got %q", i+1, got)
		}
	}
}
