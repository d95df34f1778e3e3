package verify_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// write returns the path of a new file, in a directory of its own.
func write(t *testing.T, name string, data []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	testkit.Check(t, os.WriteFile(path, data, 0o600))
	return path
}

func writeBundle(t *testing.T, b *evidence.Bundle) string {
	t.Helper()
	data, err := b.Encode()
	testkit.Check(t, err)
	return write(t, "evidence.json", data)
}

func TestAFileNeedsTheDecidedBytesNameAndSignature(t *testing.T) {
	t.Parallel()
	r := evidencetest.New(t, evidencetest.Options{}).Release(t, 1)
	bundle, trust := writeBundle(t, r.Bundle(t)), evidence.Trust{Policy: r.World.Envelope}
	name, content := r.Artifacts[0].Name, r.Files[0]
	for what, c := range map[string]struct {
		file    string
		options verify.Options
		advice  string // empty if it verifies
	}{
		"as decided":           {file: write(t, name, content)},
		"as apt names it":      {file: write(t, strings.Replace(name, "_", "_1%3a", 1), content)},
		"with its name given":  {file: write(t, "download", content), options: verify.Options{Name: name}},
		"with its signature":   {file: write(t, name, content), options: verify.Options{Signature: write(t, "sig", r.Signatures[0])}},
		"renamed":              {file: write(t, "download", content), advice: "--name " + name},
		"swapped":              {file: write(t, name, r.Files[1]), advice: "do not use the file"},
		"changed":              {file: write(t, name, []byte("changed")), advice: "do not use the file"},
		"with other signature": {write(t, name, content), verify.Options{Signature: write(t, "sig", r.Signatures[1])}, "do not use the file"},
		"with no signature":    {write(t, name, content), verify.Options{Signature: write(t, "sig", nil)}, "do not use the file"},
	} {
		got := verify.Files([]string{c.file}, bundle, trust, c.options)[0]
		want := failure.Unverified
		if c.advice == "" {
			want = failure.OK
		}
		advice := strings.Join(failure.Advice(got.Err()), "\n")
		if got.Verified != (want == failure.OK) || failure.StatusOf(got.Err()) != want || !strings.Contains(advice, c.advice) {
			t.Errorf("%s: verified %v, error %v, advice %q; want status %d, advice %q", what, got.Verified, got.Err(), advice, want, c.advice)
		}
	}
}

func TestEachFileHasItsOwnResult(t *testing.T) {
	t.Parallel()
	r := evidencetest.New(t, evidencetest.Options{}).Release(t, 1)
	files := []string{write(t, r.Artifacts[0].Name, r.Files[0]), write(t, "other", nil), write(t, r.Artifacts[1].Name, r.Files[1])}
	results := verify.Files(files, writeBundle(t, r.Bundle(t)), evidence.Trust{Policy: r.World.Envelope}, verify.Options{})
	for i, want := range []string{r.Artifacts[0].Name, "", r.Artifacts[1].Name} {
		steps, _ := results[i].OfFile()
		if results[i].Verified != (want != "") || want == "" && len(steps) > 0 || want != "" && !strings.HasPrefix(steps[0].Detail, want) {
			t.Errorf("%s: verified %v, steps %v", files[i], results[i].Verified, steps)
		}
	}
}

func TestNoFileVerifiesWithoutValidSignedEvidence(t *testing.T) {
	t.Parallel()
	r := evidencetest.New(t, evidencetest.Options{}).Release(t, 1)
	incomplete := *r.Bundle(t)
	incomplete.Votes = incomplete.Votes[1:]
	for what, bundle := range map[string]string{
		"not JSON":       write(t, "evidence.json", []byte("text")),
		"other JSON":     write(t, "evidence.json", []byte("{}")),
		"a vote missing": writeBundle(t, &incomplete),
		"unsigned":       writeBundle(t, r.UnsignedBundle(t)),
	} {
		got := verify.Files([]string{write(t, r.Artifacts[0].Name, r.Files[0])}, bundle, evidence.Trust{Policy: r.World.Envelope}, verify.Options{})
		if len(got) != 1 || got[0].Verified || failure.StatusOf(got[0].Err()) != failure.Unverified {
			t.Errorf("%s: got %+v", what, got)
		}
	}
}

func TestFileRefusesOtherBytes(t *testing.T) {
	t.Parallel()
	r := evidencetest.New(t, evidencetest.Options{}).Release(t, 1)
	report, err := evidence.Verify(r.Bundle(t), evidence.Trust{Policy: r.World.Envelope})
	testkit.Check(t, err)
	if err := verify.File(report, write(t, r.Artifacts[0].Name, r.Files[0])); err != nil {
		t.Error(err)
	}
	if err := verify.File(report, write(t, r.Artifacts[0].Name, r.Files[1])); !errors.Is(err, evidence.ErrNotVerified) {
		t.Errorf("got %v, want ErrNotVerified", err)
	}
}

func TestArchiveNameUndoesWhatAptDoes(t *testing.T) {
	t.Parallel()
	for saved, want := range map[string]string{
		"hello_2.0-1_all.deb":     "hello_2.0-1_all.deb",
		"hello_1%3a2.0-1_all.deb": "hello_2.0-1_all.deb",
		"g%2b%2b_1:12_amd64.deb":  "g++_12_amd64.deb",
		"hello_x:2.0_all.deb":     "hello_x:2.0_all.deb",
		"a%5fb_1%3a2.0_all.deb":   "a_b_2.0_all.deb",
		"100%.deb":                "100%.deb",
	} {
		if got := verify.ArchiveName(saved); got != want {
			t.Errorf("%s: got %s, want %s", saved, got, want)
		}
	}
}
