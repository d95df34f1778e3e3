package main

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/cmd/internal/backends"
	"github.com/reprosign/reprosign/internal/publisher"
)

// longWait is what a negative time-out means.
const longWait = 7 * 24 * time.Hour

// newPublisher returns a client with the publisher's key. It is not connected yet.
func (a *app) newPublisher() (*publisher.Client, error) {
	key, err := a.publisherKey()
	if err != nil {
		return nil, err
	}
	c := a.newClient()
	c.Key = key
	return c, nil
}

// newClient returns a client without a key. It is not connected yet.
func (a *app) newClient() *publisher.Client {
	return &publisher.Client{Name: a.settings.Name, CheckRecipe: backends.Check, Progress: a.showProgress()}
}

// connectClient connects a client, and downloads the newest policy if it is required. Close the
// client's connection at the end.
func (a *app) connectClient(ctx context.Context, c *publisher.Client, withPolicy bool) (err error) {
	if c.Conn, err = a.connect(ctx); err != nil {
		return err
	}
	c.Deadline = a.deadline
	if withPolicy {
		if c.Policy, err = a.newestPolicy(ctx, c.Conn); err != nil {
			c.Conn.Close()
		}
	}
	return err
}

// waitAtMost sets the deadline of the command. It replaces a negative time-out by what that means.
func (a *app) waitAtMost(timeout *time.Duration) {
	if *timeout < 0 {
		*timeout = longWait
	}
	a.deadline = time.Now().Add(*timeout)
}

