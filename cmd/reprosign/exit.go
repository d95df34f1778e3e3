package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/monitor"
)

// exitCode returns the exit status for an error.
func exitCode(err error) int {
	if status := failure.StatusOf(err); status != failure.Failed {
		return status
	}
	// These errors carry no status.
	var usageErr *daemon.UsageError
	switch {
	case errors.As(err, &usageErr):
		return failure.Usage
	case errors.Is(err, monitor.ErrNotVerified):
		return failure.Unverified
	case errors.Is(err, monitor.ErrUnreachable):
		return failure.Unavailable
	}
	return failure.Failed
}

func exitCodesTopic() *cobra.Command {
	return &cobra.Command{
		Use:   "exit-codes",
		Short: "What the exit status means",
		Long: `What the exit status means

  0    done; for wait and verify: the evidence was verified here
  1    error
  2    invalid arguments or configuration
  3    the release will not be signed: it is in conflict, was withdrawn, or expired and has no attempt left.
       Running the command again does not help: the last hint names the next step.
       For index and publish: the index is refused, for example because it does not meet its rule.
       If its packages are still being rebuilt, retry later or pass --wait.
       For build: the two builds differ, or a file of --compare differs from the built file
  4    denied: your keys, the policy or a quota do not permit it
  5    the coordinator, the log or the HSM is unavailable
  6    evidence or log does not verify
  7    log monitor --once: there is a new alarm, or an old one that is still active.
       For doctor and hsm check: there are only warnings
  124  timeout, still pending
  130  interrupted, for example by Ctrl-C

For several releases it is the status of the worst one, in the order 6, 3, 4, 1, 5, 130, 124.`,
	}
}
