package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// CheckTime is how long a check may wait for a response from another machine.
const CheckTime = 15 * time.Second

// Checkup checks the prerequisites of a program one by one, and prints the results. It may
// run while the program itself is running.
type Checkup struct {
	out    io.Writer
	asJSON bool
	failed int
	found  []checkResult
}

// checkResult is the result of one check in the JSON output.
type checkResult struct {
	What  string `json:"what"`
	OK    bool   `json:"ok"`
	Found string `json:"found,omitzero"`
	Error string `json:"error,omitzero"`
}

// Report records the result of one check, and returns whether err is nil. The parameter
// "what" names the check. The parameter "found" describes the result, and is shown only if
// err is nil. Report prints the result at once, unless the output is JSON.
func (c *Checkup) Report(what, found string, err error) bool {
	result := checkResult{What: what, OK: err == nil, Found: found}
	if err != nil {
		c.failed++
		result.Found = ""
		result.Error = strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	switch {
	case c.asJSON:
		c.found = append(c.found, result)
	case err != nil:
		fmt.Fprintf(c.out, "FAILED  %s: %s\n", what, result.Error)
	default:
		fmt.Fprintf(c.out, "ok      %s: %s\n", what, found)
	}
	return err == nil
}

// Policy checks the pinned policy in file, which the program trusts from the start. It
// returns the chain of policies that begins there, or nil if the file cannot be loaded.
// Each function in loadStored adds the policies that the program has stored, so that later
// checks use the newest policy that the program knows.
func (c *Checkup) Policy(file string, loadStored ...func(*policy.Chain) error) *policy.Chain {
	trust, err := config.LoadPolicy(file)
	if !c.Report("policy", file, err) {
		return nil
	}
	for _, add := range loadStored {
		err := add(trust)
		c.Report("stored policies", fmt.Sprintf("policy %d is the newest", trust.Newest().Serial), err)
	}
	newest := trust.Newest()
	if now := attest.At(time.Now()); now >= newest.Expires {
		// This counts as passed: the program gets newer policies when it runs, so it can
		// start with an expired one.
		c.Report("validity of the policy", fmt.Sprintf("policy %d expired at %v; the program requires a newer one", newest.Serial, newest.Expires), nil)
	}
	return trust
}

// Key checks that the private key in file matches the key that the policy has for the party
// called name. lookup is a method of the policy, such as [policy.Policy.SignerKey].
func (c *Checkup) Key(what, file, name string, lookup func(string) (attest.VerifierKey, error)) {
	key, err := config.LoadKey(file, name)
	if err == nil {
		var named attest.VerifierKey
		named, err = lookup(name)
		if err == nil && named.String() != key.VerifierKey.String() {
			err = fmt.Errorf("the policy has another key for %s; ask the admins to replace it, or use the key that it names", name)
		}
	}
	c.Report(what, file, err)
}

// Bus checks that a party can connect to the message bus.
func (c *Checkup) Bus(ctx context.Context, role bus.Role, name string, s settings.Bus) {
	within, cancel := context.WithTimeout(ctx, CheckTime)
	defer cancel()
	conn, err := bus.Connect(within, bus.Config{
		URL: s.URL, CAFile: s.CA, SeedFile: s.Seed, Once: true, Identity: bus.Identity{Role: role, Name: name},
	})
	if err == nil {
		conn.Close()
	}
	c.Report("message bus", s.URL, err)
}

// end prints the JSON output, if requested, and returns an error if any check failed.
func (c *Checkup) end() error {
	if c.asJSON {
		data, err := json.Marshal(struct {
			Schema string        `json:"schema"`
			OK     bool          `json:"ok"`
			Checks []checkResult `json:"checks"`
		}{"reprosign/check/v1", c.failed == 0, c.found}, jsontext.WithIndent("  "))
		if err != nil {
			return fmt.Errorf("writing the result: %w", err)
		}
		fmt.Fprintln(c.out, string(data))
	}
	if c.failed > 0 {
		return fmt.Errorf("%s failed", words.Count(c.failed, "check"))
	}
	return nil
}

// CheckCommand returns a program's "check" subcommand. It loads the same settings as the
// program, and passes them to check, which should test them as the program would at
// startup.
func CheckCommand[S any](environ []string, short string, defaults S, check func(ctx context.Context, c *Checkup, settings S)) *cobra.Command {
	var output string
	c := &Checkup{}
	cmd := Command(environ, "check", short, defaults, func(ctx context.Context, s S) error {
		if output != "text" && output != "json" {
			return &UsageError{fmt.Errorf("--output is %q, must be text or json", output)}
		}
		c.asJSON = output == "json"
		check(ctx, c, s)
		return c.end()
	})
	cmd.Flags().StringVarP(&output, "output", "o", "text", "output format: text or json")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c.out = cmd.OutOrStdout()
		return run(cmd, args)
	}
	return cmd
}

// Directory checks that the current user can write to dir, or can create it.
func (c *Checkup) Directory(what, dir string) {
	found := dir
	existing, err := filepath.Abs(dir)
	// Find dir itself, or its nearest ancestor that exists.
	for err == nil {
		var info fs.FileInfo
		info, err = os.Stat(existing)
		if !errors.Is(err, fs.ErrNotExist) {
			if err == nil && !info.IsDir() {
				err = fmt.Errorf("%s is not a directory", existing)
			}
			break
		}
		found = dir + ", which will be created"
		err = nil
		existing = filepath.Dir(existing)
	}
	if err == nil && unix.Access(existing, unix.W_OK|unix.X_OK) != nil {
		err = fmt.Errorf("user %d cannot write to %s; run the check as the program's user, or change the owner of the directory", os.Geteuid(), existing)
	}
	c.Report(what, found, err)
}
