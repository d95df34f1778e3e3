package postgres

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

const (
	// startFailureName is the file in a cluster's directory that says why the last start has failed.
	startFailureName = "start-failure.txt"
	// maxStartFailure bounds that file, in bytes.
	maxStartFailure = 2000
)

// StartFailure returns, in one line, the recorded reason why the PostgreSQL cluster in dir
// failed to start. It returns "" if no failure is recorded, if a later start has succeeded,
// or if this user cannot read the record.
func StartFailure(dir string) string {
	text, err := osfile.ReadSmall(filepath.Join(dir, startFailureName))
	if err != nil {
		return ""
	}
	return strings.Join(strings.Fields(string(text)), " ")
}

// recordStart stores the result of a start for [StartFailure]. A file is needed because a
// coordinator without its database exits, and cannot be queried.
func (p *Postgres) recordStart(ctx context.Context, startErr error) {
	file := filepath.Join(p.dir, startFailureName)
	var err error
	switch {
	case startErr == nil:
		err = osfile.IgnoreMissing(os.Remove(file))
	case ctx.Err() != nil, errors.Is(startErr, ErrNoPostgres): // These say nothing about the cluster.
	default:
		text := startErr.Error()
		err = durable.Replace(file, []byte(text[max(0, len(text)-maxStartFailure):]), 0o600)
	}
	if err != nil {
		p.logger.WarnContext(ctx, "recording the start of the private database failed", slog.Any("reason", err))
	}
}

// OwnerAdvice returns repair instructions if the data of the cluster in dir has a different
// owner than dir itself, which belongs to PostgreSQL's user. Otherwise it returns "".
func OwnerAdvice(dir string) string {
	data := filepath.Join(dir, "data")
	outer, outerErr := os.Stat(dir)
	inner, innerErr := os.Lstat(data)
	if outerErr != nil || innerErr != nil || !inner.IsDir() {
		return ""
	}
	dirOwner, _ := idsOf(outer)
	dataOwner, _ := idsOf(inner)
	if dataOwner == dirOwner {
		return ""
	}
	return "the database's files belong to another user, as after a copy that does not keep owners; as root, run `" +
		words.Shell("chown", "-R", "--reference="+dir, data) + "`"
}
