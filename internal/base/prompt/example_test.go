package prompt_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/internal/base/prompt"
)

// Ask for a name, and use a default if there is no terminal.
func Example() {
	suite, err := prompt.Line(context.Background(), "Name of the suite: ")
	if errors.Is(err, prompt.ErrNoTerminal) {
		suite, err = "stable", nil
	}
	fmt.Println(suite, err)
}
