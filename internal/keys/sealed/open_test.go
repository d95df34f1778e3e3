package sealed_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The positions in a share, between its colons.
const (
	fingerprintPart = 3
	holderPart      = 4
	valuePart       = 5
)

func part(share string, n int) string { return strings.Split(share, ":")[n] }

// forge changes a part of a share, and corrects the checksum.
func forge(share string, n int, text string) string {
	parts := strings.Split(share, ":")
	parts[n], parts[len(parts)-1] = text, ""
	line := strings.Join(parts, ":")
	sum := sha256.Sum256([]byte(line))
	return fmt.Sprintf("%s%x\n", line, sum[:4])
}

func TestABadShareIsNamedAndDoesNoHarmAmongEnoughGoodOnes(t *testing.T) {
	h := three(t)
	path := seal(t, secret, h.Group)
	good := h.Shares(t, path, "first", "second", "third").Files
	first, second := read(t, good[0]), read(t, good[1])
	value := part(second, valuePart)
	f, err := sealed.Read(path)
	testkit.Check(t, err)
	encrypted, err := f.EncryptedShare("second")
	testkit.Check(t, err)
	public := write(t, second)
	testkit.Check(t, os.Chmod(public, 0o644))

	for name, c := range map[string]struct{ file, expected string }{
		"repeated":        {write(t, first), "the share of first is repeated"},
		"mistyped":        {write(t, strings.Replace(second, value, value[1:]+value[:1], 1)), "the share of second is mistyped"},
		"cut off":         {write(t, second[:len(second)-20]), "the share of second is mistyped or incomplete"},
		"lost its name":   {write(t, strings.Replace(second, ":second:", ":", 1)), "the share is mistyped"},
		"wrong value":     {write(t, forge(second, valuePart, part(first, valuePart))), "the share of second is wrong"},
		"wrong holder":    {write(t, forge(first, holderPart, "third")), "the share of third is wrong"},
		"unknown holder":  {write(t, forge(first, holderPart, "fourth")), "the share of fourth is wrong"},
		"of another file": {h.Shares(t, seal(t, secret, h.Group), "second").Files[0], "the share of second belongs to another sealed file"},
		"encrypted":       {write(t, string(encrypted)), "still encrypted"},
		"the sealed file": {path, "a sealed file, not a share"},
		"a private key":   {h.Dir + "/second.key", "not a share"},
		"empty":           {write(t, ""), "is empty"},
		"absent":          {path + ".absent", "no such file"},
		"readable":        {public, "others can read it"},
		"as an argument":  {second, "in place of a file's name"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := open(t, path, sealed.Shares{Files: []string{good[0], c.file}})
			expectError(t, err, c.expected, "1 of 2; 1 more required, from second or third")
			if strings.Contains(err.Error(), value[2:18]) || strings.Contains(err.Error(), "AGE-SECRET") {
				t.Errorf("the error shows a secret: %v", err)
			}
			var warnings []error
			warn := func(format string, args ...any) { warnings = append(warnings, fmt.Errorf(format, args...)) }
			expectContent(t, path, sealed.Shares{Files: []string{c.file, good[0], good[2]}, Warn: warn}, secret)
			expectError(t, errors.Join(warnings...), c.expected)
		})
	}
}

func TestOneFileMayHaveSeveralSharesAsAnEditorSavesThem(t *testing.T) {
	h := three(t)
	path := seal(t, secret, h.Group)
	files := h.Shares(t, path, "third", "first").Files
	text := "\ufeff# collected\n  " + read(t, files[0]) + "\n" + read(t, files[1])
	warn := func(format string, args ...any) { t.Errorf(format, args...) }
	expectContent(t, path, sealed.Shares{Files: []string{write(t, strings.ReplaceAll(text, "\n", "\r\n"))}, Warn: warn}, secret)
}

func TestAPersonIsAskedUntilTheSharesSuffice(t *testing.T) {
	h := three(t)
	path := seal(t, secret, h.Group)
	files := h.Shares(t, path, "first", "third").Files
	answers := []string{read(t, files[0]), read(t, files[1])}
	var questions string
	expectContent(t, path, sealed.Shares{Files: files[:1], Ask: func(_ context.Context, question string) ([]byte, error) {
		answer := answers[0]
		questions, answers = questions+question+"\n", answers[1:]
		return []byte(answer), nil
	}}, secret)
	const question = `Share 2 of 2 for "a test", from second or third (not shown; Enter to stop)` + "\n"
	if expected := question + "warning: what you entered: the share of first is repeated, and counts once\n" + question; questions != expected {
		t.Errorf("the questions are\n%sexpected\n%s", questions, expected)
	}
}

func TestWithoutAnAnswerTheErrorNamesTheBadShares(t *testing.T) {
	h := three(t)
	path := seal(t, secret, h.Group)
	for _, reason := range []error{nil, input.ErrNoTerminal} {
		shares := h.Shares(t, path, "first", "first")
		shares.Ask = func(context.Context, string) ([]byte, error) { return nil, reason }
		_, err := open(t, path, shares)
		expectError(t, err, "is repeated", "from second or third")
	}
}

func TestAnInterruptedCommandOpensNothing(t *testing.T) {
	h := three(t)
	path := seal(t, secret, h.Group)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := parse(t, read(t, path)).Open(ctx, h.Shares(t, path, "first", "second")); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, expected the interruption", err)
	}
}
