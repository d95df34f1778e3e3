package lockfile

import (
	"hash"
	"testing"

	"github.com/pjbgf/sha1cd"
)

func TestASHA1ThatCannotDetectCollisionsIsRefused(t *testing.T) {
	t.Parallel()
	if err := checkNoCollision(sha1cd.New()); err != nil {
		t.Errorf("with the library's hash: %v", err)
	}
	if err := checkNoCollision(struct{ hash.Hash }{sha1cd.New()}); err == nil {
		t.Error("a hash without the detection was accepted")
	}
}
