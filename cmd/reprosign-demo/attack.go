package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
)

// errNotRefused means that an attack succeeded.
var errNotRefused = errors.New("it was not refused")

// attack runs a series of attacks against the demo's running system, using the parties'
// real credentials, and checks that the HSM signs nothing meanwhile. Each attack function
// returns the reason for which it was refused, or an error such as errNotRefused.
//
// The attacks use two earlier releases: d.signed, which was signed, and the release named
// stampedName, on which the rebuilders disagree.
func (d *demo) attack(ctx context.Context) error {
	d.screen.section("Attempts to cheat")
	d.screen.explain("First with credentials stolen from the coordinator, then with a rebuilder's credentials, then with a changed file.")
	d.screen.live("trying to cheat")
	before, err := d.hsmCount(ctx)
	if err != nil {
		return err
	}
	for _, a := range []struct {
		tried, by string
		try       func(context.Context) (reason string, err error)
	}{
		{"get a decision about release " + stampedName + " with votes that were altered to agree", signerName, d.sendAlteredVotes},
		{"get release " + stampedName + " signed with a decision from an unknown key", signerName, d.sendForgedDecision},
		{"get a decision about release " + stampedName + " by replaying three valid votes from release " + d.signed.name, signerName, d.replayVotesToSigner},
		{"replay alpha's vote on release " + d.signed.name + " as " + misconfigured + "'s own", coordinatorName, d.replayVote},
		{"pass gpg's check with a signed file in which one byte is changed", "gpg --verify", d.verifyTamperedWithGPG},
		{"pass reprosign's check with a signed file in which one byte is changed", "reprosign verify", d.verifyTamperedWithReprosign},
	} {
		d.screen.event("attacker", "tries to %s", a.tried)
		reason, err := a.try(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			d.expect(false, "attempt to %s: %v", a.tried, err)
			continue
		}
		d.summary.Refusals = append(d.summary.Refusals, refusal{Tried: a.tried, By: a.by, Reason: reason})
		d.screen.good(a.by, "refuses: %s", reason)
	}
	after, err := d.hsmCount(ctx)
	if err != nil {
		return err
	}
	d.expect(before == after, "the HSM signed %d times during the attempts", after-before)
	return nil
}

// stolenVotes holds the task (the signed request to build) and the votes of a release, as
// an attacker would read them from the rebuilders' disks.
type stolenVotes struct {
	task  bus.Task
	votes map[string]bus.Vote // by rebuilder
}

// steal reads the task and all votes of r from the rebuilders' spools, the directories in
// which they keep their work.
func (d *demo) steal(r *release) (stolenVotes, error) {
	stolen := stolenVotes{votes: map[string]bus.Vote{}}
	for _, name := range rebuilderNames {
		vote, err := d.voteOf(name, r)
		if err != nil {
			return stolen, err
		}
		stolen.votes[name] = vote
		task, err := os.ReadFile(filepath.Join(d.rebuilderSettings(name).Spool, r.id.String(), "task.json"))
		if err != nil {
			return stolen, fmt.Errorf("reading a task: %w", err)
		}
		if stolen.task, err = bus.DecodeTask(task); err != nil {
			return stolen, err
		}
	}
	return stolen, nil
}

// writeTamperedCopy writes a copy of a signed file with the same name and one byte changed.
// It returns the paths of the copy and of the original's signature.
func (d *demo) writeTamperedCopy() (file, signature string, err error) {
	r := d.signed
	data, err := os.ReadFile(d.workspace.resultPath(artifactsDir, r.artifact))
	if err != nil {
		return "", "", fmt.Errorf("reading the signed file: %w", err)
	}
	data[len(data)/2] ^= 1
	file = d.workspace.resultPath(changedDir, r.artifact)
	return file, d.workspace.resultPath(signaturesDir, r.artifact+".sig"), writePublic(file, data)
}

func (d *demo) verifyTamperedWithGPG(ctx context.Context) (string, error) {
	file, signature, err := d.writeTamperedCopy()
	if err != nil {
		return "", err
	}
	if err := d.verifyWithGPG(ctx, signature, file); !errors.Is(err, errBadSignature) {
		return "", errors.Join(err, errNotRefused)
	}
	return errBadSignature.Error(), nil
}

func (d *demo) verifyTamperedWithReprosign(ctx context.Context) (string, error) {
	file, _, err := d.writeTamperedCopy()
	if err != nil {
		return "", err
	}
	_, stderr, err := d.tryReprosign(ctx, "verify", file, d.signed.evidence, "--trust", d.policyPath())
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != failure.Unverified {
		return "", fmt.Errorf("%w: %w: %s", errNotRefused, err, stderr)
	}
	return firstLine(strings.TrimPrefix(stderr, "error: ")), nil
}
