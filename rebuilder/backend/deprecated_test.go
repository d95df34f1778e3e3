package backend

import (
	"strings"
	"testing"
)

func TestKindStillRecognizesFiles(t *testing.T) {
	t.Parallel()
	rpm := strings.NewReader("\xed\xab\xee\xdb\x03" + strings.Repeat("\x00", 91))
	if got := Kind(rpm, rpm.Size()); got != KindRPM {
		t.Errorf("got kind %q, want %q", got, KindRPM)
	}
}
