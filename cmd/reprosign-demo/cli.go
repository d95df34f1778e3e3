package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/process"
)

// The commands that people type; the demo types them.
const (
	cliName      = "reprosign"
	verifierName = "reprosign-verify"
)

// reprosign runs the command and returns its standard output without the last
// line break. What it said on standard error is in the error.
func (d *demo) reprosign(ctx context.Context, args ...string) (string, error) {
	stdout, stderr, err := d.tryReprosign(ctx, args...)
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", cliName, strings.Join(args, " "), err, stderr)
	}
	return stdout, nil
}

// tryReprosign is reprosign for commands that may be meant to fail.
func (d *demo) tryReprosign(ctx context.Context, args ...string) (stdout, stderr string, err error) {
	env := []string{"PATH=/usr/bin:/bin", "LC_ALL=C.UTF-8", "NO_COLOR=1"}
	// Of the user's settings, only those that it takes to reach a mirror.
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(strings.ToUpper(variable), "=")
		if strings.HasSuffix(name, "_PROXY") || strings.HasPrefix(name, "SSL_CERT_") {
			env = append(env, variable)
		}
	}
	stdout, stderr, err = process.Tool{Program: filepath.Join(d.supervisor.bin, cliName), Args: args, Dir: d.workspace.work, Env: env}.Output(ctx)
	return strings.TrimSuffix(stdout, "\n"), stderr, err
}

// adminsSign has each admin sign the policy in turn, on his own machine as it were.
func (d *demo) adminsSign(ctx context.Context, draft string) error {
	for i, name := range adminNames {
		signed := d.workspace.party(name, "policy.json")
		if i == len(adminNames)-1 {
			signed = d.policyPath()
		}
		if _, err := d.reprosign(ctx, "policy", "sign", draft, "--key", d.workspace.party(name, keyFile), "--out", signed); err != nil {
			return err
		}
		draft = signed
	}
	return nil
}

// commandOutput runs one of the system's programs in a plain locale.
func commandOutput(ctx context.Context, dir, program string, args ...string) (string, error) {
	out, stderr, err := process.Tool{Program: program, Args: args, Dir: dir, Env: append(os.Environ(), "LC_ALL=C.UTF-8")}.Output(ctx)
	if err != nil {
		return "", fmt.Errorf("running %s %s: %w\n%s", filepath.Base(program), strings.Join(args, " "), err, stderr)
	}
	return out, nil
}
