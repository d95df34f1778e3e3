package gitsource

import (
	"hash"
	"testing"

	"github.com/pjbgf/sha1cd"
)

func TestASHA1ThatCannotDetectCollisionsIsRefused(t *testing.T) {
	t.Parallel()
	if _, err := sumID(sha1cd.New()); err != nil {
		t.Errorf("with the library's hash: %v", err)
	}
	if _, err := sumID(struct{ hash.Hash }{sha1cd.New()}); err == nil {
		t.Error("a hash without the detection was accepted")
	}
}
