package policy

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// A program that reads two formats, the second of which brought witnesses. The
// test changes what all others read: it must not run beside them.
func TestAPolicyIsWrittenInTheLowestFormatThatHasItsMembers(t *testing.T) { //nolint:paralleltest // see above
	plain, witnessed := file(t, "policy.json"), file(t, "witnessed.json")
	without, err := Parse(witnessed)
	if err != nil || without.Format() != 1 {
		t.Fatalf("format %d, %v", without.Format(), err)
	}
	before := laterFormats
	laterFormats = []func(*Policy) bool{func(p *Policy) bool { return !p.Witnesses.IsZero() }}
	defer func() { laterFormats = before }()

	p, err := Parse(plain)
	if err != nil || p.Format() != 1 {
		t.Fatalf("without witnesses: format %d, %v", p.Format(), err)
	}
	if again, err := p.Encode(); err != nil || !bytes.Equal(again, plain) {
		t.Errorf("format 1 is written differently: %s, %v", again, err)
	}
	written, err := without.Encode()
	if err != nil || !bytes.Contains(written, []byte(`,"format":2,`)) {
		t.Fatalf("with witnesses: %s, %v", written, err)
	}
	if q, err := Parse(written); err != nil || q.Format() != 2 || KnownFormat() != 2 {
		t.Errorf("format %d of %d, %v", q.Format(), KnownFormat(), err)
	}
	for name, payload := range map[string][]byte{
		"witnesses in format 1":        witnessed,
		"format 2 without need":        member(plain, `"format":2`),
		"format 1 that is written":     member(plain, `"format":1`),
		"a format below all":           member(plain, `"format":0`),
		"format 2 as the other number": bytes.Replace(written, []byte(`"format":2`), []byte(`"format":2.0`), 1),
	} {
		if _, err := Parse(payload); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	if _, err := Parse(member(plain, `"format":3`)); err == nil || !strings.Contains(err.Error(), "reads formats up to 2; install a reprosign that reads policy format 3") {
		t.Errorf("format 3: got %v", err)
	}
	text, err := without.YAML()
	if err != nil || bytes.Contains(text, []byte("format")) {
		t.Errorf("admins are shown a format: %s, %v", text, err)
	}
	if typed, err := ParseYAML(text); err != nil || typed.Format() != 2 {
		t.Errorf("typed: format %d, %v", typed.Format(), err)
	}
	if _, err := ParseYAML(slices.Concat([]byte("format: 2\n"), text)); err == nil {
		t.Error("admins can type a format")
	}
}

func file(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile("testdata/" + name)
	testkit.Check(t, err)
	return bytes.TrimSuffix(data, []byte("\n"))
}

// member puts a member where format belongs.
func member(policy []byte, text string) []byte {
	at := bytes.Index(policy, []byte(`,"insecure":`))
	if at < 0 {
		at = bytes.Index(policy, []byte(`,"issued":`))
	}
	return slices.Concat(policy[:at], []byte(","+text), policy[at:])
}
