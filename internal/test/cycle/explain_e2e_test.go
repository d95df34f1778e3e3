//go:build e2e

package cycle_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/compare"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// wantedFiles returns the files that rebuilder is to upload, apart from its .buildinfo.
func wantedFiles(t *testing.T, h *harness.Installation, rebuilder string, release attest.Digest) []bus.BuildFile {
	t.Helper()
	reply, err := h.Agents[rebuilder].Explain(t.Context(), rebuilder, bus.ExplainRequest{Releases: []attest.Digest{release}})
	testkit.Check(t, err)
	return slices.DeleteFunc(reply.Wanted, func(f bus.BuildFile) bool { return f.Kind == bus.FileBuildInfo })
}

// uploadFile brings a file as a rebuilder.
func uploadFile(t *testing.T, h *harness.Installation, rebuilder string, f bus.BuildFile, content []byte) error {
	t.Helper()
	f.File.Size = int64(len(content))
	return bus.ExplainClient{Conn: h.Agents[rebuilder], Rebuilder: rebuilder}.UploadBuildFile(t.Context(), f, bytes.NewReader(content))
}

func wantWanted(t *testing.T, who string, got []bus.BuildFile, want ...bus.BuildFile) {
	t.Helper()
	less := func(a, b bus.BuildFile) bool { return a.Kind+a.Name < b.Kind+b.Name }
	if diff := cmp.Diff(want, got, cmpopts.SortSlices(less), cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("wanted from %s (-want +got):\n%s", who, diff)
	}
}

func TestE2EBuildsThatDifferAreExplainedOnceTheirEmbargoIsOver(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Rebuilders: 5, Threshold: 3, Change: func(p *policy.Policy) { p.Suites[0].MaxDissent = 2 }})
	var names []string
	for _, key := range h.Rebuilders {
		names = append(names, key.Name())
	}
	r := h.Request(t, "1.0", nil)
	release := h.Submit(t, r)

	same := harness.Build(t, "1.0", "", "same.deb")
	with := func(salt string) harness.Built {
		b := harness.Build(t, "1.0", salt, "differs.deb")
		return harness.Built{
			Files:     append(b.Files, same.Files...),
			Artifacts: append(b.Artifacts, same.Artifacts...),
			States:    append(b.States, same.States...),
		}
	}
	agreed, other := with("agreed"), with(strings.Repeat("other", bus.MaxPiece/50))
	log := func(of string) []byte { return []byte("the log of " + of) }
	logged := func(of string) func(*attest.Rebuild) {
		return func(r *attest.Rebuild) {
			r.Log, r.Environment = attest.SHA256(log(of)), map[string]string{"kernel": "6.1", "cpu": "of " + of}
		}
	}
	// The first vote alone closes nothing, so that the embargo lasts.
	h.Publish(t, names[2], h.Statement(t, release, h.Rebuilders[2], other, logged(names[2])))
	failure := h.Statement(t, release, h.Rebuilders[3], agreed, logged(names[3]), harness.Failed(attest.BuildFailed, harness.SourceDigest(t, r)))
	h.Publish(t, names[3], failure)
	h.AwaitCounted(t, names[3], failure)
	logFile := func(of string) bus.BuildFile {
		return bus.BuildFile{Release: release, Kind: bus.FileLog, Name: of, File: bus.RepositoryFile{SHA256: attest.SHA256(log(of))}}
	}
	output := func(b harness.Built) bus.BuildFile {
		return bus.BuildFile{Release: release, Kind: bus.FileOutput, Name: "differs.deb", File: bus.RepositoryFile{SHA256: b.Artifacts[0].SHA256, Size: b.Artifacts[0].Size}}
	}
	wantWanted(t, "a failed build under the embargo", wantedFiles(t, h, names[3], release))
	if err := uploadFile(t, h, names[3], logFile(names[3]), log(names[3])); bus.KindOf(err) != bus.KindDenied {
		t.Errorf("bringing a log under the embargo: %v, want it denied", err)
	}
	for _, i := range []int{0, 1, 4} {
		h.Publish(t, names[i], h.Statement(t, release, h.Rebuilders[i], agreed, logged(names[i])))
	}
	h.AwaitState(t, release, bus.StateSigned)

	wantWanted(t, "the first that built the agreed files", wantedFiles(t, h, names[0], release), logFile(names[0]), output(agreed))
	wantWanted(t, "the second that built them", wantedFiles(t, h, names[1], release), logFile(names[1]))
	wantWanted(t, "the one that built others", wantedFiles(t, h, names[2], release), logFile(names[2]), output(other))
	wantWanted(t, "the one that built nothing", wantedFiles(t, h, names[3], release), logFile(names[3]))

	if err := uploadFile(t, h, names[1], output(agreed), agreed.Files[0]); bus.KindOf(err) != bus.KindDenied {
		t.Errorf("a file that another one was asked for: %v, want it denied", err)
	}
	if err := uploadFile(t, h, names[2], output(other), bytes.Repeat([]byte("x"), int(other.Artifacts[0].Size))); bus.KindOf(err) != bus.KindConflict {
		t.Errorf("a file with another digest: %v, want a conflict", err)
	}
	if reply, err := h.Agents[names[3]].Explain(t.Context(), names[3], bus.ExplainRequest{Compare: true}); err != nil || reply.Comparison != nil {
		t.Errorf("a comparison without its files: %+v, %v", reply.Comparison, err)
	}
	for who, files := range map[string]map[*bus.BuildFile][]byte{
		names[0]: {new(logFile(names[0])): log(names[0]), new(output(agreed)): agreed.Files[0]},
		names[2]: {new(output(other)): other.Files[0]},
		names[3]: {new(logFile(names[3])): log(names[3])},
	} {
		for f, content := range files {
			if err := uploadFile(t, h, who, *f, content); err != nil {
				t.Errorf("%s brings %s %s: %v", who, f.Kind, f.Name, err)
			}
		}
	}
	wantWanted(t, "the first, after it brought all", wantedFiles(t, h, names[0], release))

	if _, _, err := h.Reader.OpenBuildFile(t.Context(), release, other.Artifacts[0].SHA256); !errors.Is(err, coordinator.ErrNotFound) {
		t.Errorf("an unsigned file without a public claim: %v, want it hidden from the dashboard", err)
	}

	reply, err := h.Agents[names[3]].Explain(t.Context(), names[3], bus.ExplainRequest{Compare: true})
	if err != nil || reply.Comparison == nil {
		t.Fatalf("no comparison: %v", err)
	}
	c := reply.Comparison
	if want := (bus.Comparison{Release: release, Number: 1, Try: 1, Name: "differs.deb", First: output(agreed).File, Second: output(other).File}); *c != want {
		t.Errorf("comparison %+v, want %+v", *c, want)
	}
	file, err := h.Agents[names[3]].OpenFile(t.Context(), c.Second)
	testkit.Check(t, err)
	if content, err := io.ReadAll(file); err != nil || !bytes.Equal(content, other.Files[0]) {
		t.Errorf("second file: %d bytes, %v", len(content), err)
	}
	text := []byte("--- a\n+++ b\n\x1b[2Jhostile\n")
	result := bus.ComparisonResult{Release: release, Number: 1, Try: 1, Outcome: bus.Compared, Text: bus.RepositoryFile{SHA256: attest.SHA256(text), Size: int64(len(text))}}
	if _, err := h.Agents[names[0]].Explain(t.Context(), names[0], bus.ExplainRequest{Result: &result}); bus.KindOf(err) != bus.KindConflict {
		t.Errorf("the result of one who was not asked: %v, want a conflict", err)
	}
	if _, err := h.Agents[names[3]].Explain(t.Context(), names[3], bus.ExplainRequest{Result: &result}); err != nil {
		t.Fatal(err)
	}
	testkit.Check(t, uploadFile(t, h, names[3], result.TextFile(), text))

	status, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: release, Differences: true})
	testkit.Check(t, err)
	d := status.Differences
	if d == nil || len(d.Builds) != 5 || d.Alike != 1 || len(d.Files) != 1 {
		t.Fatalf("differences: %+v", d)
	}
	if l := d.Builds[3].Log; l == nil || l.Size != int64(len(log(names[3]))) || d.Builds[1].Log != nil {
		t.Errorf("logs: %+v, and %+v of one that brought none", l, d.Builds[1].Log)
	}
	want := bus.DifferingFile{
		Name: "differs.deb", Versions: []bus.FileVersion{
			{Letter: "A", SHA256: agreed.Artifacts[0].SHA256, Size: agreed.Artifacts[0].Size, Rebuilders: []string{names[0], names[1], names[4]}},
			{Letter: "B", SHA256: other.Artifacts[0].SHA256, Size: other.Artifacts[0].Size, Rebuilders: names[2:3]},
		},
		Comparisons: []bus.ComparisonOf{{Number: 1, First: "A", Second: "B", Outcome: bus.Compared, MadeBy: names[3], Size: int64(len(text)), Head: "--- a\n+++ b\n [2Jhostile\n", Cause: "There are differences in b."}},
	}
	if diff := cmp.Diff(want, d.Files[0]); diff != "" {
		t.Errorf("differing file (-want +got):\n%s", diff)
	}
	if first := d.Environment[0]; first.Name != "cpu" || !first.Differs || first.Values[1] != "of "+names[1] {
		t.Errorf("first row of the environments: %+v", first)
	}
}

func TestE2EAnAgentRunsDiffoscopeOnWhatRebuildersBuiltDifferently(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Change: func(p *policy.Policy) { p.Suites[0].MaxDissent = 1 }})
	release := h.Submit(t, h.Request(t, "1.0", nil))
	builds := []harness.Built{harness.Build(t, "1.0", "at noon", "notes.txt"), harness.Build(t, "1.0", "at night", "notes.txt")}
	last := len(h.Rebuilders) - 1
	h.Publish(t, h.Rebuilders[last].Name(), h.Statement(t, release, h.Rebuilders[last], builds[1]))
	for _, key := range h.Rebuilders[:last] {
		h.Publish(t, key.Name(), h.Statement(t, release, key, builds[0]))
	}
	h.AwaitState(t, release, bus.StateSigned)
	testkit.Eventually(t, "both versions brought", func() bool {
		brought := 0
		for i, key := range h.Rebuilders {
			for _, f := range wantedFiles(t, h, key.Name(), release) {
				testkit.Check(t, uploadFile(t, h, key.Name(), f, builds[i/last].Files[0]))
				brought++
			}
		}
		return brought == len(builds)
	})

	work, err := os.MkdirTemp("", "reprosign-compare-") //nolint:usetesting // other users must be able to pass through it
	testkit.Check(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(work) })
	testkit.Check(t, os.Chmod(work, 0o711))
	box, err := sandbox.Open(t.Context(), sandbox.Config{WorkDir: work, LockDir: filepath.Join(work, "locks")})
	testkit.Check(t, err)
	name := h.Rebuilders[0].Name()
	worker, err := compare.New(compare.Config{Rebuilder: name, Bus: h.Agents[name], Sandbox: box, Program: "/usr/bin/diffoscope", Log: harness.Logger(t)})
	testkit.Check(t, err)
	testkit.Background(t, worker.Run)
	testkit.Eventually(t, "compared", func() bool {
		made, err := h.Reader.Comparisons(t.Context(), release)
		testkit.Check(t, err)
		return len(made) == 1 && made[0].Outcome == bus.Compared && made[0].MadeBy == name
	})
	text, err := h.Reader.Comparison(t.Context(), release, 1)
	if err != nil || !bytes.Contains(text, []byte("-notes.txt 1.0 at noon\n")) || !bytes.Contains(text, []byte("+notes.txt 1.0 at night\n")) {
		t.Errorf("diffoscope says %q, %v", text, err)
	}
}

func TestE2EAPublishedFileThatNobodyRebuiltIsComparedOrTheReasonIsGiven(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Rebuilders: 2, Threshold: 2})
	published, rebuilt := harness.Build(t, "1.0", strings.Repeat("published", bus.MaxPiece/100), "hello.deb"), harness.Build(t, "1.0", "rebuilt", "hello.deb")
	release := h.Submit(t, publicClaim(t, h, published))
	for _, key := range h.Rebuilders {
		h.Publish(t, key.Name(), h.Statement(t, release, key, rebuilt))
	}
	h.AwaitState(t, release, bus.StateConflict)
	testkit.Eventually(t, "both statements", func() bool {
		builds, err := h.Reader.Builds(t.Context(), release)
		return err == nil && len(builds) == 2
	})
	first, second := startExplainer(h, 0), startExplainer(h, 1)
	says := func(text string, pending bool) *bus.Differences {
		t.Helper()
		d, err := h.PublisherConn.Differences(t.Context(), release)
		if err != nil || !strings.Contains(d.NotCompared+d.Cause, text) || d.Pending != pending || !d.RetryUseless {
			t.Fatalf("differences: %+v, %v; want %q, pending %v", d, err, text, pending)
		}
		return d
	}
	asks := func(agent bus.ExplainClient, want ...bus.BuildFile) {
		t.Helper()
		got, err := agent.WantedFiles(t.Context(), []attest.Digest{release})
		testkit.Check(t, err)
		wantWanted(t, agent.Rebuilder, got, want...)
	}
	must := func(err error) {
		t.Helper()
		testkit.Check(t, err)
	}
	file := func(kind, name string, content []byte) bus.BuildFile {
		return bus.BuildFile{Release: release, Kind: kind, Name: name, File: harness.RepositoryFile(string(content))}
	}
	info := func(agent bus.ExplainClient) bus.BuildFile {
		return bus.BuildFile{Release: release, Kind: bus.FileBuildInfo, Name: agent.Rebuilder}
	}
	output, download := file(bus.FileOutput, "hello.deb", rebuilt.Files[0]), file(bus.FilePublished, "hello.deb", published.Files[0])

	asks(first, output, download, info(first))
	says("Waiting for a rebuilder to upload", true)
	must(uploadFile(t, h, first.Rebuilder, output, rebuilt.Files[0]))
	record := []byte("Format: 1.0\n")
	must(uploadFile(t, h, first.Rebuilder, file(bus.FileBuildInfo, first.Rebuilder, record), record))
	must(first.ReportMissingFile(t.Context(), bus.MissingFile{File: download, Reason: "HTTP status 404"}))
	says("Rebuilder "+first.Rebuilder+" could not upload the published file: HTTP status 404.", false)
	asks(first)
	asks(second, download, info(second))
	if err := uploadFile(t, h, second.Rebuilder, download, bytes.ToUpper(published.Files[0])); bus.KindOf(err) != bus.KindConflict {
		t.Errorf("a file that is not the claimed one: %v, want a conflict", err)
	}
	must(uploadFile(t, h, second.Rebuilder, download, published.Files[0]))
	says("no rebuilder compares files", false)

	c, err := first.ClaimComparison(t.Context())
	must(err)
	says("Waiting for a rebuilder to compare", true)
	text := []byte("--- a/hello.deb\n+++ b/hello.deb\n├── notes\n│ -made 2024-01-01\n│ +made 2023-01-01\n")
	result := bus.ComparisonResult{Release: release, Number: c.Number, Try: c.Try, Outcome: bus.Compared, Text: harness.RepositoryFile(string(text))}
	must(first.FinishComparison(t.Context(), result))
	must(uploadFile(t, h, first.Rebuilder, result.TextFile(), text))
	d := says(`Only a date differs, in notes: rebuilt "2024-01-01", published "2023-01-01".`, false)
	if versions := d.Files[0].Versions; d.NotCompared != "" || !strings.Contains(d.Advice, "SOURCE_DATE_EPOCH") || !versions[0].Stored || !versions[1].Stored ||
		d.Builds[0].BuildInfo == nil || d.Builds[1].BuildInfo != nil {
		t.Errorf("differences: %+v", d)
	}
	for _, want := range [][]byte{published.Files[0], rebuilt.Files[0], record} {
		f, content, err := h.Reader.OpenBuildFile(t.Context(), release, attest.SHA256(want))
		must(err)
		if got, err := io.ReadAll(io.NewSectionReader(content, 0, f.Size+1)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s %s: %d bytes, %v; want %d", f.Kind, f.Name, len(got), err, len(want))
		}
	}
}

func startExplainer(h *harness.Installation, i int) bus.ExplainClient {
	name := h.Rebuilders[i].Name()
	return bus.ExplainClient{Conn: h.Agents[name], Rebuilder: name}
}

// publicClaim requests a release that claims published files.
func publicClaim(t *testing.T, h *harness.Installation, published harness.Built) bus.SubmitRequest {
	t.Helper()
	out := h.Request(t, "1.0", published.Artifacts)
	out.Claim.Files = &published.Artifacts
	copy(out.Claim.Salt[:], attest.PartialSalt)
	r, err := attest.ParseRequest(out.Request.Payload)
	testkit.Check(t, err)
	r.Claim, r.ClaimPublic = out.Claim.Digest(), true
	if out.Request, err = r.Seal(h.Publisher); err != nil {
		t.Fatal(err)
	}
	return out
}

func TestE2ELogsAreWantedIfRebuildersAgreeButNotWithTheClaim(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{Rebuilders: 3, Threshold: 2})
	release := h.Submit(t, h.Request(t, "1.0", harness.Build(t, "1.0", "claimed", "hello.deb").Artifacts))
	text := []byte("the log")
	for _, key := range h.Rebuilders[:2] {
		h.Publish(t, key.Name(), h.Statement(t, release, key, harness.Build(t, "1.0", "rebuilt", "hello.deb"), func(r *attest.Rebuild) { r.Log = attest.SHA256(text) }))
	}
	h.AwaitState(t, release, bus.StateConflict)
	name := h.Rebuilders[0].Name()
	log := bus.BuildFile{Release: release, Kind: bus.FileLog, Name: name, File: bus.RepositoryFile{SHA256: attest.SHA256(text)}}
	wantWanted(t, name, wantedFiles(t, h, name, release), log)
	testkit.Check(t, uploadFile(t, h, name, log, text))
	status, err := h.PublisherConn.Status(t.Context(), bus.StatusRequest{Release: release, Differences: true})
	testkit.Check(t, err)
	if d := status.Differences; d == nil || d.Builds[0].Log == nil || d.NotCompared == "" {
		t.Errorf("differences: %+v", d)
	}
}
