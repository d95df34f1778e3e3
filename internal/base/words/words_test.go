package words_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/internal/base/words"
)

func ExampleCount() {
	fmt.Println(words.Count(0, "file"), words.Count(1, "file"), words.Count(2, "witness"))
	// Output: 0 files 1 file 2 witnesses
}

func ExampleOr() {
	fmt.Println(words.Or([]string{"text"}))
	fmt.Println(words.Or([]string{"text", "json", "github"}))
	// Output:
	// text
	// text, json or github
}

func ExampleShell() {
	fmt.Println(words.Shell("cp", "--to=a/b_1.0+c", "", "a b", "it's", "a$(b)c", "~"))
	// Output: cp --to=a/b_1.0+c '' 'a b' 'it'\''s' 'a$(b)c' '~'
}

func TestSizesHaveBinaryUnits(t *testing.T) {
	t.Parallel()
	for n, want := range map[int64]string{1: "1 byte", 1023: "1023 bytes", 1024: "1.0 KiB", 3 << 19: "1.5 MiB", 1 << 50: "1024.0 TiB"} {
		if got := words.Size(n); got != want {
			t.Errorf("%d: got %q, want %q", n, got, want)
		}
	}
}

func TestFillKeepsPartsWhole(t *testing.T) {
	t.Parallel()
	got := words.Fill("$ ", "  ", []string{"ls", "é", "'a long name'", "b"}, ` \`, 8)
	if want := []string{`$ ls é \`, `  'a long name' \`, "  b"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
