package bus_test

import (
	"context"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// explainingAPI is a coordinator that takes what explains builds.
type explainingAPI struct {
	fakeAPI

	pieces []bus.BuildPiece
}

func (e *explainingAPI) UploadBuildPiece(_ context.Context, _ string, p bus.BuildPiece) *bus.Error {
	e.pieces = append(e.pieces, p)
	return nil
}

func TestFilesOfBuildsArriveInPiecesWithinTheirLimits(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	api := &explainingAPI{}
	serveAPI(t, h, one, api)
	a := h.Connect(t, alpha)
	client := bus.ExplainClient{Conn: a, Rebuilder: "alpha"}
	text := strings.Repeat("a line of a log\n", bus.MaxPiece/10)
	file := bus.BuildFile{Release: digestOf("release"), Kind: bus.FileLog, Name: "alpha", File: bus.RepositoryFile{SHA256: digestOf(text), Size: int64(len(text))}}
	if err := client.UploadBuildFile(timeoutContext(t), file, strings.NewReader(text)); err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for i, p := range api.pieces {
		if p.Number != i || p.File != file {
			t.Errorf("piece %d of %+v came as number %d", p.Number, p.File, i)
		}
		got.Write(p.Data)
	}
	if got.String() != text {
		t.Errorf("got %d bytes, want %d", got.Len(), len(text))
	}
	wantErr := client.UploadBuildFile(timeoutContext(t), file, strings.NewReader("short"))
	if wantErr == nil || !strings.Contains(wantErr.Error(), "shorter") {
		t.Errorf("a file that became shorter: %v", wantErr)
	}

	large, unknown := file, file
	large.File.Size, unknown.Kind = bus.MaxBuildLog+1, "key"
	piece := func(f bus.BuildFile) *bus.BuildPiece {
		return &bus.BuildPiece{File: f, Data: make([]byte, bus.MaxPiece)}
	}
	for name, q := range map[string]bus.ExplainRequest{
		"nothing":               {},
		"two things":            {Compare: true, Releases: []attest.Digest{digestOf("x")}},
		"too many releases":     {Releases: make([]attest.Digest, bus.MaxReleasesAsked+1)},
		"a log that is larger":  {Piece: piece(large)},
		"an unknown kind":       {Piece: piece(unknown)},
		"an unknown outcome":    {Result: &bus.ComparisonResult{Outcome: "fine", Text: bus.RepositoryFile{Size: 1}}},
		"a text that is larger": {Result: &bus.ComparisonResult{Outcome: bus.Compared, Text: bus.RepositoryFile{Size: bus.MaxComparison + 1}}},
		"no text":               {Result: &bus.ComparisonResult{Outcome: bus.Compared}},
	} {
		if _, err := a.Explain(timeoutContext(t), "alpha", q); bus.KindOf(err) != bus.KindInvalid {
			t.Errorf("%s: got %v, want it invalid", name, err)
		}
	}
}

func TestASubjectThatNobodyServesIsUnavailableAndTheConnectionGoesOn(t *testing.T) {
	t.Parallel()
	h := startTestBus(t)
	a := h.Connect(t, alpha)
	_, err := a.Explain(timeoutContext(t), "alpha", bus.ExplainRequest{Compare: true})
	wantKind(t, err, bus.KindUnavailable)
	serveAPI(t, h, one, &fakeAPI{})
	if _, err := a.Policies(timeoutContext(t), bus.PolicyRequest{}); err != nil {
		t.Errorf("a question after it: %v", err)
	}
}
