package durable_test

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/base/durable"
)

// Write a file so that a crash cannot leave half of it.
func Example() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	file := filepath.Join(dir, "checkpoint")
	if err := durable.Replace(file, []byte("size 7"), 0o600); err != nil {
		panic(err)
	}
	data, err := os.ReadFile(file)
	fmt.Println(string(data), err)
	// Output: size 7 <nil>
}
