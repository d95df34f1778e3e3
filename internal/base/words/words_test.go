package words_test

import (
	"fmt"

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
