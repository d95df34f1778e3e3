package repohook_test

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/reprosign/reprosign/internal/publisher/repohook"
)

func Example() {
	var signer repohook.Signer // such as a PublisherSigner
	h := &repohook.Hook{Signer: signer, Timeout: time.Minute, Stdout: os.Stdout, Stderr: os.Stderr, Warn: log.Printf}
	if err := h.Pacman(context.Background(), []string{"repo-add", "core.db.tar.gz", "hello-1-1-any.pkg.tar.zst"}); err != nil {
		log.Fatal(err)
	}
}
