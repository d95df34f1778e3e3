package sealed

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func stored(f *testing.F, name string) []byte {
	f.Helper()
	data, err := os.ReadFile("testdata/" + name)
	testkit.Check(f, err)
	return data
}

func FuzzOnlyAHoldersShareIsAccepted(f *testing.F) {
	file, err := Parse(stored(f, "v1.sealed"))
	testkit.Check(f, err)
	var shares [][]byte
	for _, name := range file.Names() {
		share := bytes.TrimSpace(stored(f, name+".share"))
		shares = append(shares, share)
		f.Add(share)
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		if index, _, err := file.verify(line); err == nil && !bytes.Equal(line, shares[index]) {
			t.Errorf("%q is accepted in place of %q", line, shares[index])
		}
	})
}

func FuzzStoredKeysAreReadAsTheSame(f *testing.F) {
	file, err := Parse(stored(f, "v1.sealed"))
	testkit.Check(f, err)
	for _, h := range file.Holders {
		f.Add("# a comment\r\n" + h.Keys[0] + " another\r\n")
	}
	f.Fuzz(func(t *testing.T, text string) {
		keys, _, err := parseKeys(text)
		if err != nil {
			return
		}
		if again, _, err := parseKeys(strings.Join(keys, "\n")); err != nil || !slices.Equal(again, keys) {
			t.Errorf("%q are read as %q: %v", keys, again, err)
		}
	})
}
