package main

import (
	"context"

	"github.com/reprosign/reprosign/internal/release/submit"
)

// submitListed implements submit --listed. It requests rebuilds of the project's versions
// that the signed indexes list.
func (a *app) submitListed(ctx context.Context, s submit.Source, flags submitFlags) error {
	c, err := a.publisherFor(&flags)
	if err != nil {
		return err
	}
	c.Trust, err = a.trust()
	if err != nil {
		return err
	}
	if err := a.connectClient(ctx, c.Client, true); err != nil {
		return err
	}
	defer c.Conn.Close()
	defer a.watchHealth(ctx, c.Conn)()
	batch, failures := c.SubmitListed(ctx, s)
	// Follow what was requested, even if other versions have failed. Skip this only if
	// there is nothing but failures.
	if len(batch.Releases) > 0 || len(failures) == 0 {
		if err := a.followSubmitted(ctx, c, batch, flags); err != nil {
			failures = append(failures, err)
		}
	}
	return a.ReportButWorst(failures, exitCode)
}
