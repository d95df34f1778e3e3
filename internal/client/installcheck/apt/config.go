package apt

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/process"
)

// The paths are absolute, because a service may run the hook without PATH.
const (
	aptConfig = "/usr/bin/apt-config"
	aptGet    = "/usr/bin/apt-get"
	aptHelper = "/usr/lib/apt/apt-helper"
)

// setting is one value of apt's configuration. A name that ends in :: adds to a list.
type setting struct{ name, value string }

// config is the configuration with which apt's programs run.
type config struct {
	// inherited has the settings of the apt that runs the hook, including the settings from its command line.
	// If it is nil, the machine's configuration files apply.
	inherited []setting

	partsDir, listsDir, cacheDir string
	parsedLists                  []string // files in which apt keeps the lists in its own form
	authFile                     string
	sandboxUser                  string
}

// inheritedTrees are the parts of the configuration that say where files are and how to get them.
var inheritedTrees = []string{"acquire", "apt", "dir", "rootdir"}

// readConfig asks apt for the values that this package uses itself.
func readConfig(ctx context.Context, inherited []setting) (*config, error) {
	c := &config{inherited: inherited}
	out, err := c.run(ctx, aptConfig, "shell",
		"parts", "Dir::Etc::parts/d",
		"lists", "Dir::State::lists/d",
		"cache", "Dir::Cache::archives/d",
		"parsed", "Dir::Cache::pkgcache/f",
		"parsedSources", "Dir::Cache::srcpkgcache/f",
		"auth", "Dir::Etc::netrc/f",
		"user", "APT::Sandbox::User")
	if err != nil {
		return nil, fmt.Errorf("reading apt's configuration: %w", err)
	}
	values := map[string]string{}
	for line := range strings.SplitSeq(out, "'\n") {
		name, value, _ := strings.Cut(line, "='")
		values[name] = strings.ReplaceAll(value, `'\''`, "'")
	}
	c.partsDir = values["parts"]
	c.listsDir = values["lists"]
	c.cacheDir = values["cache"]
	c.parsedLists = []string{values["parsed"], values["parsedSources"]}
	c.authFile = values["auth"]
	c.sandboxUser = values["user"]
	return c, nil
}

// run runs one of apt's programs, and returns its output even after an error.
func (c *config) run(ctx context.Context, program string, args ...string) (string, error) {
	return c.runWrapped(ctx, nil, program, args...)
}

// runWrapped is like [config.run], but starts the program through the command wrapper.
func (c *config) runWrapped(ctx context.Context, wrapper []string, program string, args ...string) (string, error) {
	// The settings go into a file, because a proxy's password may be among them.
	dir, err := os.MkdirTemp("", "reprosign-verify-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // nobody else can read it
	file := filepath.Join(dir, "apt.conf")
	if err := os.WriteFile(file, c.text(), 0o600); err != nil {
		return "", err
	}
	command := slices.Concat(wrapper, []string{program, "--config-file", file}, args)
	tool := process.Tool{Program: command[0], Args: command[1:], Env: append(os.Environ(), "LC_ALL=C"), Detached: true}
	out, stderr, err := tool.Output(ctx)
	if err != nil && stderr != "" {
		err = fmt.Errorf("%w: %s", err, sanitize(stderr))
	}
	return out, err
}

// text returns a configuration file that replaces the machine's settings with the inherited settings.
func (c *config) text() []byte {
	if c.inherited == nil {
		return nil
	}
	// apt does not pass empty values to the hook. The trees are cleared first, so that a value that the caller
	// has emptied does not fall back to the machine's value.
	var text []byte
	for _, tree := range inheritedTrees {
		text = fmt.Appendf(text, "#clear %s;\n", tree)
	}
	for _, s := range c.inherited {
		tree, _, _ := strings.Cut(strings.ToLower(s.name), "::")
		if slices.Contains(inheritedTrees, tree) {
			text = fmt.Appendf(text, "%s %s;\n", escape(s.name), escape(s.value))
		}
	}
	// These two settings name file descriptors of the calling apt, which the new process does not have.
	return append(text, "#clear APT::Status-Fd;\n#clear APT::Keep-Fds;\n"...)
}

// escape makes any text one word of apt's configuration. Quotes could not hold every value.
func escape(text string) string {
	var b strings.Builder
	for _, c := range []byte(text) {
		if c <= ' ' || c > '~' || strings.IndexByte(`"#%/;[]{}`, c) >= 0 {
			fmt.Fprintf(&b, "%%%02x", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

// unescape undoes escape. It returns other text as it is.
func unescape(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return text
}
