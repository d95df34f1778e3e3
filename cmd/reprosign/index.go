package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
)

func (a *app) indexCommand() *cobra.Command {
	return group("index", "Have the index of an apt or pacman repository signed", a.indexCheckCommand(), a.indexSignCommand(), a.indexExemptCommand())
}

// indexSigning is what the flags say of a command that has an index signed.
type indexSigning struct {
	name    publisher.Name
	wait    bool
	timeout time.Duration
}

func (s *indexSigning) flags(cmd *cobra.Command) {
	s.nameFlags(cmd)
	cmd.Flags().BoolVar(&s.wait, "wait", false, "wait for packages that are not decided yet")
	durationFlag(cmd, &s.timeout, "timeout", 30*time.Minute, "how long to wait for the signature, and for a server that is away")
}

func (s *indexSigning) nameFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&s.name.Suite, "suite", "", "suite of the policy that the index belongs to")
	cmd.Flags().StringVar(&s.name.Index, "index", "", "name of the index in the policy (both default to the one that fits the file)")
}

// sender returns a client that can submit requests with their files.
func (a *app) sender(conn *bus.Conn) *publisher.Client {
	shown := a.newProgress(0)
	return &publisher.Client{Conn: conn, Name: a.settings.Name, Sending: func(file string, done, all int) {
		if shown.show(fmt.Sprintf("%d of %d done; sending %s", done, all, filepath.Base(file))); done == all {
			shown.clear()
		}
	}}
}

// newPublisher connects, and returns a client with the newest policy. The time of --timeout
// begins now. Close the client's connection at the end.
func (a *app) newPublisher(ctx context.Context, s indexSigning) (*publisher.Client, error) {
	key, err := a.publisherKey()
	if err != nil {
		return nil, err
	}
	trust, err := a.trust()
	if err != nil {
		return nil, err
	}
	a.waitAtMost(&s.timeout)
	conn, err := a.connect(ctx)
	if err != nil {
		return nil, err
	}
	c := a.sender(conn)
	c.Key, c.Trust, c.Deadline, c.AwaitPackages = key, trust, a.deadline, s.wait
	c.Waiting, c.Notice = a.waitingFor, func(text string) { a.warn("%s", text) }
	if c.Policy, err = a.newestPolicy(ctx, conn); err != nil {
		conn.Close()
		return nil, err
	}
	return c, nil
}

// indexAction is what is done with an index: checking it, or signing it.
type indexAction func(*publisher.Client, context.Context, *publisher.Index, publisher.Target) (*publisher.Result, error)

// withIndex does something with an index file, and prints the verdict.
func (a *app) withIndex(ctx context.Context, file string, s indexSigning, output string, do indexAction) error {
	if err := oneOf("output", output, "text", "json"); err != nil {
		return err
	}
	x, err := publisher.ReadIndex(file)
	if err != nil {
		return err
	}
	c, err := a.newPublisher(ctx, s)
	if err != nil {
		return err
	}
	defer c.Conn.Close()
	target, err := c.Choose(x, s.name)
	if err != nil {
		return err
	}
	result, err := do(c, ctx, x, target)
	return errors.Join(a.printIndex(result, output), err)
}
