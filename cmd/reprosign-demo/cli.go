package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// cliName is the command that people type; the demo types it for them.
const cliName = "reprosign"

// reprosign runs the command and returns its standard output without the last
// line break. What it said on standard error is in the error.
func (d *demo) reprosign(ctx context.Context, args ...string) (string, error) {
	stdout, stderr, err := d.try(ctx, args...)
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", cliName, strings.Join(args, " "), err, stderr)
	}
	return stdout, nil
}

// try is reprosign for commands that may be meant to fail.
func (d *demo) try(ctx context.Context, args ...string) (stdout, stderr string, err error) {
	cmd := exec.CommandContext(ctx, filepath.Join(d.supervisor.bin, cliName), args...)
	cmd.Dir = d.place.work
	cmd.Env = []string{"PATH=/usr/bin:/bin", "LC_ALL=C.UTF-8", "NO_COLOR=1"}
	// Of the user's settings, only those that it takes to reach a mirror.
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(strings.ToUpper(variable), "=")
		if strings.HasSuffix(name, "_PROXY") || strings.HasPrefix(name, "SSL_CERT_") {
			cmd.Env = append(cmd.Env, variable)
		}
	}
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err = cmd.Run()
	return strings.TrimSuffix(out.String(), "\n"), strings.TrimSpace(errs.String()), err
}

// adminsSign has each admin sign the policy in turn, on his own machine as it were.
func (d *demo) adminsSign(ctx context.Context, draft string) error {
	for i, name := range adminNames {
		signed := d.place.party(name, "policy.json")
		if i == len(adminNames)-1 {
			signed = d.policyPath()
		}
		if _, err := d.reprosign(ctx, "policy", "sign", draft, "--key", d.place.party(name, keyFile), "--out", signed); err != nil {
			return err
		}
		draft = signed
	}
	return nil
}

// output runs one of the system's programs in a plain locale.
func output(ctx context.Context, dir, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "LC_ALL=C.UTF-8")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("running %s %s: %w\n%s", filepath.Base(program), strings.Join(args, " "), err, strings.TrimSpace(stderr.String()))
	}
	return string(out), nil
}

var plainWord = regexp.MustCompile(`^[\w./+-]+$`)

// shellWord quotes a word for a shell, if it needs that.
func shellWord(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
