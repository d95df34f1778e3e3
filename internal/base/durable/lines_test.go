package durable_test

import (
	"bufio"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/durable"
)

func TestLinesAreReadUpToATornOne(t *testing.T) {
	long := strings.Repeat("long", 50)
	for text, want := range map[string]struct {
		lines []string
		err   error
	}{
		"":                                {nil, io.EOF},
		"one\n\ntwo\n":                    {[]string{"one\n", "\n", "two\n"}, io.EOF},
		"one\ntw":                         {[]string{"one\n"}, durable.ErrTorn},
		"one\n" + long:                    {[]string{"one\n"}, durable.ErrTorn},
		long + "\none\n":                  {[]string{long + "\n", "one\n"}, io.EOF},
		"one\n" + long + long + "\ntwo\n": {[]string{"one\n"}, durable.ErrTooLong},
	} {
		r := bufio.NewReaderSize(strings.NewReader(text), 16)
		var lines []string
		line, err := durable.ReadLine(r, 300)
		for ; err == nil; line, err = durable.ReadLine(r, 300) {
			lines = append(lines, string(line))
		}
		if !slices.Equal(lines, want.lines) || !errors.Is(err, want.err) {
			t.Errorf("%.20q: got %q and %v, want %q and %v", text, lines, err, want.lines, want.err)
		}
	}
}
