package evidence_test

import (
	"bufio"
	"bytes"
	_ "embed" // the driver
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// pythonDriver is a script that reads one JSON question per line and passes it to the
// verifier in examples/python.
//
//go:embed testdata/driver.py
var pythonDriver string

const pythonExample = "../../examples/python"

// pythonInterpreter returns a Python interpreter that has the package "cryptography".
func pythonInterpreter(t *testing.T) string {
	t.Helper()
	testkit.Input(pythonExample)
	python, err := findPython()
	testkit.Check(t, err)
	return python
}

var findPython = sync.OnceValues(func() (string, error) {
	for _, python := range []string{"/usr/bin/python3", "python3"} {
		if exec.Command(python, "-c", "import cryptography").Run() == nil {
			return python, nil
		}
	}
	return "", errors.New("no Python with the package cryptography: .ci/setup test installs it")
})

// pythonVerifier is a running process of the independent verifier in examples/python. It
// keeps no state between questions.
type pythonVerifier struct {
	mu  sync.Mutex
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader
}

// sharedPython is shared by all tests, because starting it takes longer than most tests do.
var sharedPython pythonVerifier

func TestMain(m *testing.M) {
	m.Run()
	if p := &sharedPython; p.cmd != nil {
		if err := errors.Join(p.in.Close(), p.cmd.Wait()); err != nil {
			fmt.Fprintln(os.Stderr, "ending the independent verifier:", err)
			os.Exit(1)
		}
	}
}

// question is a request to the driver to verify either evidence, optionally with a file, or
// a single document.
type question struct {
	What  string `json:"what"` // one of the driver's READERS
	Data  []byte `json:"data"`
	Trust []byte `json:"trust,omitempty"`
	Name  string `json:"name,omitempty"`
	File  []byte `json:"file,omitempty"`
	Tag   bool   `json:"tag,omitempty"` // File is a tag object

	AcceptApproved bool `json:"acceptApproved,omitempty"`
}

// startPython returns sharedPython, and starts its process on the first call.
func startPython(t *testing.T) *pythonVerifier {
	t.Helper()
	p := &sharedPython
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmd != nil {
		return p
	}
	cmd := exec.Command(pythonInterpreter(t), "-c", pythonDriver, pythonExample)
	cmd.Env = append(os.Environ(), "PYTHONDONTWRITEBYTECODE=1")
	cmd.Stderr = os.Stderr
	p.in = testkit.Must(cmd.StdinPipe())
	p.out = bufio.NewReader(testkit.Must(cmd.StdoutPipe()))
	testkit.Check(t, cmd.Start())
	p.cmd = cmd
	return p
}

// errRefused is a refusal by the independent verifier.
var errRefused = errors.New("refused by the independent verifier")

// ask sends q and returns nil if the verifier accepts it, or an error that wraps errRefused
// if the verifier refuses it. Any other failure of the verifier fails the test.
func (p *pythonVerifier) ask(t *testing.T, q question) error {
	t.Helper()
	_, err := p.verdict(t, q)
	return err
}

// verdict is like ask, but also returns the verdict in the verifier's response.
func (p *pythonVerifier) verdict(t *testing.T, q question) (json.RawMessage, error) {
	t.Helper()
	line, err := json.Marshal(q)
	testkit.Check(t, err)
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, err := p.in.Write(append(line, '\n')); err != nil {
		t.Fatal(err)
	}
	answer, err := p.out.ReadBytes('\n')
	testkit.Check(t, err)
	var a struct {
		Refused, Failed string
		Verdict         json.RawMessage
	}
	testkit.Check(t, json.Unmarshal(answer, &a))
	if a.Failed != "" {
		t.Errorf("the independent verifier fails: %s", a.Failed)
	}
	if a.Refused != "" {
		return nil, fmt.Errorf("%w: %s", errRefused, a.Refused)
	}
	return a.Verdict, nil
}

// encode returns the canonical JSON of b without validating it, so that tests can encode
// invalid bundles.
func encode(t *testing.T, b *evidence.Bundle) []byte {
	t.Helper()
	data, err := attest.MarshalCanonical(b)
	testkit.Check(t, err)
	return data
}

func encodeTrust(t *testing.T, trust evidence.Trust) []byte {
	t.Helper()
	data, err := trust.Encode()
	testkit.Check(t, err)
	return data
}

// The same for evidence as a whole, where nothing is signed again: few of the
// changes, as each is verified twice. The end-to-end tests try more.
func TestIndependentVerifierAgreesOnChangedEvidence(t *testing.T) {
	t.Parallel()
	r := evidencetest.New(t, evidencetest.Options{Witnesses: 3, Artifacts: 1}).Release(t, 1)
	agreeOnChangedEvidence(t, startPython(t), "signed", r.Bundle(t), evidence.Trust{Policy: r.World.Envelope}, 16)
}

// agreeOnChangedEvidence checks that the Go and Python verifiers agree on every stride-th
// mutation of bundle. It skips mutations that Go rejects with openpgp.ErrBadSignature,
// because the Python verifier leaves a certificate's own signatures to gpg.
func agreeOnChangedEvidence(t *testing.T, p *pythonVerifier, what string, bundle *evidence.Bundle, trust evidence.Trust, stride int) {
	t.Helper()
	q := question{What: "evidence", Trust: encodeTrust(t, trust)}
	for _, changed := range mutations(t, encode(t, bundle), stride) {
		b, want := evidence.Parse(changed)
		if want == nil {
			_, want = evidence.Verify(b, trust)
		}
		if errors.Is(want, openpgp.ErrBadSignature) {
			continue
		}
		q.Data = changed
		if got := p.ask(t, q); (want == nil) != (got == nil) {
			t.Errorf("%s: %v, but independently %v:\n%s", what, want, got, changed)
		}
	}
}

// mutations returns variants of the JSON document data. In each variant, one value is
// changed, or one member is added or removed. Only every stride-th variant is returned, and
// none that equals data.
func mutations(t *testing.T, data []byte, stride int) [][]byte {
	t.Helper()
	var out [][]byte
	var root any
	decode := json.NewDecoder(bytes.NewReader(data))
	decode.UseNumber()
	testkit.Check(t, decode.Decode(&root))
	made := 0
	emit := func() {
		made++
		if made%stride != 0 {
			return
		}
		changed, err := attest.MarshalCanonical(withInt64Numbers(root))
		testkit.Check(t, err)
		if !bytes.Equal(changed, data) {
			out = append(out, changed)
		}
	}
	var walk func(v any, set func(any))
	walk = func(v any, set func(any)) {
		try := func(others ...any) {
			for _, other := range others {
				set(other)
				emit()
			}
			set(v)
		}
		switch v := v.(type) {
		case map[string]any:
			for _, key := range slices.Sorted(maps.Keys(v)) {
				member := v[key]
				walk(member, func(other any) { v[key] = other })
				delete(v, key)
				emit()
				v[key] = member
			}
			v["unknown"] = "x"
			emit()
			delete(v, "unknown")
			try([]any{}, "x", json.Number("1"))
		case []any:
			for i := range v {
				walk(v[i], func(other any) { v[i] = other })
			}
			if len(v) > 0 {
				try([]any{}, append(v[1:len(v):len(v)], v[0]), append(v[:len(v):len(v)], v[0]), v[1:])
			}
		case string:
			try("", v+"x", v+"\n", strings.ToUpper(v), "é"+v, strings.Repeat("0", len(v)), changeLastByte(v), json.Number("1"), v+strings.Repeat("a", 300))
		case json.Number:
			try(json.Number("0"), json.Number("1"), json.Number("-1"), json.Number("2"), json.Number("101"), json.Number("9007199254740991"), v.String())
		case bool:
			try(!v, json.Number("1"), "true")
		}
	}
	walk(root, func(other any) { root = other })
	return out
}

// withInt64Numbers returns a copy of the decoded JSON value v in which each json.Number is
// converted to int64.
func withInt64Numbers(v any) any {
	switch v := v.(type) {
	case map[string]any:
		m := make(map[string]any, len(v))
		for key, member := range v {
			m[key] = withInt64Numbers(member)
		}
		return m
	case []any:
		l := make([]any, len(v))
		for i := range v {
			l[i] = withInt64Numbers(v[i])
		}
		return l
	case json.Number:
		n, err := v.Int64()
		if err != nil {
			panic(err)
		}
		return n
	}
	return v
}

// changeLastByte replaces the last byte of s with '1', or with '2' if it is '1' already.
func changeLastByte(s string) string {
	if s == "" {
		return s
	}
	last := s[len(s)-1]
	other := byte('1')
	if last == '1' {
		other = '2'
	}
	return s[:len(s)-1] + string(other)
}

func TestIndependentVerifierCountsNoWitnessWhoseKeyItCannotUse(t *testing.T) {
	t.Parallel()
	out, err := verifyWithMLDSA44(t, pythonInterpreter(t), "keys.MLDSA44PublicKey = None") // as with an older version of the package
	if err == nil || !strings.Contains(out, "cosigned by 1 of 2 witnesses; not counted: cosignatures of witness-3, whose type of key (ML-DSA-44)") {
		t.Errorf("%v:\n%s", err, out)
	}
}

// verifyWithMLDSA44 runs the independent verifier on evidence whose quorum needs a witness
// with an ML-DSA-44 key, and returns its output. The interpreter python executes the
// statement before first.
func verifyWithMLDSA44(t *testing.T, python, before string) (string, error) {
	t.Helper()
	w := evidencetest.New(t, evidencetest.Options{Witnesses: 3, MLDSA44: true})
	w.Log.Witnesses = w.Witnesses[1:]
	dir := t.TempDir()
	for name, data := range map[string][]byte{"bundle": encode(t, w.Release(t, 1).Bundle(t)), "trust": encodeTrust(t, evidence.Trust{Policy: w.Envelope})} {
		testkit.Check(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
	code := "import sys; sys.path.insert(0, sys.argv[1]); import keys, verify; " + before + "; sys.exit(verify.main(sys.argv[2:]))"
	cmd := exec.CommandContext(t.Context(), python, "-c", code, pythonExample, "--trust", filepath.Join(dir, "trust"), filepath.Join(dir, "bundle"))
	cmd.Env = append(os.Environ(), "PYTHONDONTWRITEBYTECODE=1")
	out, err := cmd.CombinedOutput()
	return string(out), err
}
