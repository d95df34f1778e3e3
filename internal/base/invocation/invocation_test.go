package invocation_test

import (
	"fmt"

	"github.com/reprosign/reprosign/internal/base/invocation"
)

func ExampleInvocation() {
	called := invocation.Invocation{Config: "my settings.toml"}
	fmt.Println(called.Here("publish", "$repo"))
	fmt.Println(called.Elsewhere("sign", "approval.json"))
	fmt.Println(invocation.Invocation{}.Here("list"))
	// Output:
	// reprosign --config 'my settings.toml' publish '$repo'
	// reprosign sign approval.json
	// reprosign list
}
