package main

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/publisher"
)

func (a *app) indexCommand() *cobra.Command {
	return group("index", "Check and sign the index of an apt or pacman repository",
		a.indexCheckCommand(), a.indexSignCommand(), a.indexExemptCommand(), a.indexAddCommand(), a.indexRuleCommand())
}

// indexSigning is what the flags say of a command that has an index signed.
type indexSigning struct {
	name    publisher.IndexName
	wait    bool
	timeout time.Duration
}

func (s *indexSigning) flags(cmd *cobra.Command) {
	s.nameFlags(cmd)
	cmd.Flags().BoolVar(&s.wait, "wait", false, "wait for packages that are not decided yet")
	durationFlag(cmd, &s.timeout, "timeout", 30*time.Minute, "how long to wait for the signature, and for a server that is unavailable")
}

func (s *indexSigning) nameFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&s.name.Suite, "suite", "", "suite of the policy that the index belongs to")
	cmd.Flags().StringVar(&s.name.Index, "index", "", "name of the index in the policy (default: found from the file)")
}

// indexClient connects, and returns a client with the newest policy. The time of --timeout
// begins now. Close the client's connection at the end.
func (a *app) indexClient(ctx context.Context, s indexSigning) (*publisher.Client, error) {
	c, err := a.newPublisher()
	if err != nil {
		return nil, err
	}
	if c.Trust, err = a.trust(); err != nil {
		return nil, err
	}
	a.waitAtMost(&s.timeout)
	c.AwaitPackages = s.wait
	if err := a.connectClient(ctx, c, true); err != nil {
		return nil, err
	}
	return c, nil
}

// indexAction is what is done with an index: checking it, or signing it.
type indexAction func(*publisher.Client, context.Context, *publisher.Index, publisher.IndexTarget) (*publisher.IndexResult, error)

// withIndex does something with an index file, and prints the verdict.
func (a *app) withIndex(ctx context.Context, file string, s indexSigning, output string, do indexAction) error {
	x, err := publisher.ReadIndex(file)
	if err != nil {
		return err
	}
	c, err := a.indexClient(ctx, s)
	if err != nil {
		return err
	}
	defer c.Conn.Close()
	defer a.watchHealth(ctx, c.Conn)()
	target, err := c.ChooseIndex(x, s.name)
	if err != nil {
		return err
	}
	result, err := do(c, ctx, x, target)
	return errors.Join(a.printIndex(result, output), err)
}
