package reason

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

// WithdrawReplaced returns the command with which a publisher ends an open release that
// another request replaces. The flag --only-release keeps the release's files from being
// withdrawn too, because the other request may build the same files.
func WithdrawReplaced(release attest.Digest) string {
	return fmt.Sprintf("reprosign withdraw %v --only-release --as publisher --reason replaced", release)
}
