package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/process"
)

// The programs that the demo runs as a user would.
const (
	cliName      = "reprosign"
	verifierName = "reprosign-verify"
)

// reprosign runs the reprosign program with args, and returns its standard output without
// the final newline. If it fails, the error includes its standard error.
func (d *demo) reprosign(ctx context.Context, args ...string) (string, error) {
	stdout, stderr, err := d.tryReprosign(ctx, args...)
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", cliName, strings.Join(args, " "), err, stderr)
	}
	return stdout, nil
}

// tryReprosign is like reprosign, but also returns the output of a failed command. Use it
// for commands that may be expected to fail.
func (d *demo) tryReprosign(ctx context.Context, args ...string) (stdout, stderr string, err error) {
	env := []string{"PATH=/usr/bin:/bin", "LC_ALL=C.UTF-8", "NO_COLOR=1"}
	// Pass on only the proxy and TLS variables, which may be needed to reach a mirror.
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(strings.ToUpper(variable), "=")
		if strings.HasSuffix(name, "_PROXY") || strings.HasPrefix(name, "SSL_CERT_") {
			env = append(env, variable)
		}
	}
	stdout, stderr, err = process.Tool{Program: filepath.Join(d.supervisor.bin, cliName), Args: args, Dir: d.workspace.work, Env: env}.Output(ctx)
	return strings.TrimSuffix(stdout, "\n"), stderr, err
}

// adminsSign signs the policy in the file draft with each admin's key in turn, as if on
// separate machines. The last admin writes the result to d.policyPath().
func (d *demo) adminsSign(ctx context.Context, draft string) error {
	for i, name := range adminNames {
		signed := d.workspace.partyPath(name, "policy.json")
		if i == len(adminNames)-1 {
			signed = d.policyPath()
		}
		if _, err := d.reprosign(ctx, "policy", "sign", draft, "--key", d.workspace.partyPath(name, keyFile), "--out", signed); err != nil {
			return err
		}
		draft = signed
	}
	return nil
}

// commandOutput runs a system program in dir with the C.UTF-8 locale, and returns its
// standard output.
func commandOutput(ctx context.Context, dir, program string, args ...string) (string, error) {
	out, stderr, err := process.Tool{Program: program, Args: args, Dir: dir, Env: append(os.Environ(), "LC_ALL=C.UTF-8")}.Output(ctx)
	if err != nil {
		return "", fmt.Errorf("running %s %s: %w\n%s", filepath.Base(program), strings.Join(args, " "), err, stderr)
	}
	return out, nil
}
