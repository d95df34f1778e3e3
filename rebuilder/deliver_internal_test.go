package rebuilder

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// refusing is a bus whose coordinators answer every offer with an error of one kind.
type refusing struct {
	*bus.Conn

	kind bus.Kind
}

func (r refusing) Explain(context.Context, string, bus.ExplainRequest) (bus.ExplainReply, error) {
	return bus.ExplainReply{}, bus.Errorf(r.kind, "no")
}

func TestOutputsThatCoordinatorsRefuseDoNotFailTheLastUpload(t *testing.T) {
	t.Parallel()
	spool, release := &Spool{dir: t.TempDir()}, attest.SHA256(nil)
	if err := os.MkdirAll(spool.Outputs(release), spoolMode); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(spool.path(release), taskFile), nil, fileMode); err != nil {
		t.Fatal(err)
	}
	for kind, fails := range map[bus.Kind]bool{bus.KindDenied: false, bus.KindInvalid: true, bus.KindUnavailable: true} {
		a := &Agent{Config: Config{Bus: refusing{kind: kind}, Spool: spool, Log: slog.New(slog.DiscardHandler)}}
		if err := a.uploadBeforeExit(t.Context()); (err != nil) != fails {
			t.Errorf("after an answer of kind %s: %v", kind, err)
		}
	}
}
