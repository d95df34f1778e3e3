package hook_test

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/reprosign/reprosign/internal/repo/hook"
)

func Example() {
	var signer hook.Signer // such as a PublisherSigner
	h := &hook.Hook{Signer: signer, Timeout: time.Minute, Stdout: os.Stdout, Stderr: os.Stderr, Warn: log.Printf}
	if err := h.Pacman(context.Background(), []string{"repo-add", "core.db.tar.gz", "hello-1-1-any.pkg.tar.zst"}); err != nil {
		log.Fatal(err)
	}
}
