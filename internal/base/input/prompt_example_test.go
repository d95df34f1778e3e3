package input_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/internal/base/input"
)

// Ask for a name, and use a default if there is no terminal.
func Example() {
	suite, err := input.AskLine(context.Background(), "Name of the suite: ")
	if errors.Is(err, input.ErrNoTerminal) {
		suite, err = "stable", nil
	}
	fmt.Println(suite, err)
}
