package query

import (
	"context"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
)

// findContradicting returns the newest release whose claim (the digests of the publisher's
// own build) contains file, although no rebuilder built that file. The coordinator searches
// only releases whose builds are known to differ and whose digests are public. The result
// is nil if there is no such release.
func findContradicting(ctx context.Context, conn *bus.Conn, file attest.Digest) (*bus.ReleaseStatus, error) {
	reply, err := conn.Status(ctx, bus.StatusRequest{Contradicted: file})
	if bus.KindOf(err) == bus.KindNotFound {
		return nil, nil
	}
	return reply.Release, err
}

// WarnIfContradicted calls warn if the coordinator reports that a publisher has claimed
// file, and that the rebuilders have built something else. A user who is about to ship that
// file without a rebuild must know that it may have been tampered with. name is the file's
// name for messages.
func WarnIfContradicted(ctx context.Context, conn *bus.Conn, file attest.Digest, name string, warn func(format string, args ...any)) error {
	status, err := findContradicting(ctx, conn, file)
	if err != nil {
		return fmt.Errorf("checking whether rebuilders have contradicted %s: %w", name, err)
	}
	if status == nil {
		return nil
	}
	d := Describe(status)
	warn("%s was claimed for %s, and no rebuilder built this file. %s Do not ship it until you know why; `reprosign explain %s` says more",
		name, d.Title(), d.Diagnosis.Text, d.Release.Short())
	return nil
}
