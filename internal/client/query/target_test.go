package query_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
)

var (
	release   = attest.SHA256([]byte("release"))
	artifact  = attest.SHA256([]byte("artifact"))
	withdrawn = attest.SHA256([]byte("withdrawn"))
)

// coordinator knows one release with one artifact, and one withdrawn file.
type coordinator struct{}

func (coordinator) Status(_ context.Context, q bus.StatusRequest) (bus.StatusReply, error) {
	switch {
	case q.Release == release || q.Artifact == artifact:
		return bus.StatusReply{Release: &bus.ReleaseStatus{Release: release}}, nil
	case q.Artifact == withdrawn:
		return bus.StatusReply{}, bus.Errorf(bus.KindConflict, "withdrawn")
	}
	return bus.StatusReply{}, bus.Errorf(bus.KindNotFound, "unknown")
}

func (coordinator) Withdrawable(context.Context, attest.Digest) (*bus.Withdrawable, error) {
	return &bus.Withdrawable{}, nil
}

func TestAReleaseIsFoundByItsIDADigestOrAFile(t *testing.T) {
	t.Parallel()
	file := func(content string) string {
		path := filepath.Join(t.TempDir(), content)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for given, want := range map[string]error{
		release.String(): nil,
		"sha256:" + strings.ToUpper(artifact.String()): nil,
		file("artifact"):  nil,
		file("release"):   query.ErrUnknown, // the digest of a file is never a release id
		file("withdrawn"): query.ErrWithdrawn,
	} {
		target, err := query.ParseTarget(given)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := target.Find(t.Context(), coordinator{}); !errors.Is(err, want) || err == nil && got.Release != release {
			t.Errorf("%s: got %+v, %v; want %v", given, got, err, want)
		}
	}
	if _, err := query.Submitted(artifact, attest.Digest{}).Find(t.Context(), coordinator{}); !errors.Is(err, query.ErrUnknown) {
		t.Errorf("a release id was taken for an artifact: %v", err)
	}
}

func TestTheStartOfAnIDIsNotTakenForAMissingFile(t *testing.T) {
	t.Parallel()
	if _, err := query.ParseTarget(release.String()[:8]); failure.StatusOf(err) != failure.Usage || !strings.Contains(err.Error(), "all 64 digits") {
		t.Errorf("got %v", err)
	}
}

func TestAnAnswerCannotControlTheTerminal(t *testing.T) {
	t.Parallel()
	err := query.Describe(&bus.ReleaseStatus{Source: "\x1b[2J", State: "conflict\r", Final: true, Reason: "\x1b[2J"}).NotSigned()
	if failure.StatusOf(err) != failure.Refused || strings.ContainsAny(err.Error(), "\x1b\r") {
		t.Errorf("status %d: %q", failure.StatusOf(err), err)
	}
}
