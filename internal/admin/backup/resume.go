package backup

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// Resumed is a request whose release a restore had paused. A restore pauses unfinished
// releases, because their withdrawals may be lost.
type Resumed struct {
	Suite   string `json:"suite"`
	Source  string `json:"source"`
	Version string `json:"version"`
}

// Resume unpauses the requests that were unfinished in a restored backup, so that the
// coordinator can open them again, and returns those that are not withdrawn. With o.DryRun
// it only returns them.
func Resume(ctx context.Context, o RestoreOptions) (_ []Resumed, err error) {
	place, err := locate(o.Dir)
	if err != nil {
		return nil, err
	}
	in, err := setup.ReadExisting(place)
	if err != nil {
		return nil, err
	}
	if !in.RunsCoordinator() {
		return nil, failure.Usagef("%s has no coordinator; run the command on a coordinator's machine", in.Public(""))
	}
	pinned, err := config.LoadPolicy(in.Pinned)
	if err != nil {
		return nil, err
	}
	db, err := openDatabase(ctx, in)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.close()) }()
	stored, err := db.queryNumber(ctx, `SELECT COALESCE(max(serial), 0) FROM reprosign.policies`)
	if err != nil {
		return nil, err
	}
	// The coordinator pauses the releases only when it stores the restore's new policy.
	if uint64(stored) < pinned.Newest().Serial {
		return nil, failure.Advise(fmt.Errorf("the coordinator has not begun log %s yet", pinned.Newest().Log.Origin), "start the installation first")
	}
	return db.resume(ctx, o.DryRun)
}

// resume unpauses the paused requests unless dryRun is set, and returns those that are not
// withdrawn. It requires this version's schema, so the coordinator must have started since
// the restore.
func (d database) resume(ctx context.Context, dryRun bool) (all []Resumed, _ error) {
	paused := `UPDATE reprosign.request_progress SET paused = false WHERE paused RETURNING request, withdrawn`
	if dryRun {
		paused = `SELECT request, withdrawn FROM reprosign.request_progress WHERE paused`
	}
	rows, err := d.query(ctx, `WITH p AS (`+paused+`)
		SELECT concat_ws(' ', q.suite, q.source, q.version) FROM p JOIN reprosign.requests q ON q.digest = p.request
		 WHERE NOT p.withdrawn ORDER BY q.stored_at`)
	for _, row := range rows {
		// Suites and sources contain no spaces.
		suite, rest, _ := strings.Cut(row, " ")
		source, version, _ := strings.Cut(rest, " ")
		all = append(all, Resumed{Suite: suite, Source: source, Version: version})
	}
	return all, err
}
