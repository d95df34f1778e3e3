package words_test

import (
	"fmt"

	"github.com/reprosign/reprosign/internal/base/words"
)

func ExampleInvocation() {
	called := words.Invocation{Config: "my settings.toml"}
	fmt.Println(called.Here("publish", "$repo"))
	fmt.Println(called.Elsewhere("sign", "approval.json"))
	fmt.Println(words.Invocation{}.Here("list"))
	// Output:
	// reprosign --config 'my settings.toml' publish '$repo'
	// reprosign sign approval.json
	// reprosign list
}
