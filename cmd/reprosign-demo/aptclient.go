package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/process"
)

// aptClient simulates a user's machine. It is a root directory in which apt knows only the
// demo's repository and its key.
type aptClient struct{ root string }

// aptClientConfig replaces the host's apt configuration. It stops apt from switching to its
// own user for downloads, because that user may be unable to read the demo's files.
const aptClientConfig = `Dir "%[1]s/";
Dir::State::status "%[1]s/var/lib/dpkg/status";
Dir::Bin::dpkg "/usr/bin/dpkg";
Acquire::Languages "none";
APT::Sandbox::User "";
APT::Install-Recommends "false";
DPkg::Options { "--root=%[1]s"; "--force-not-root"; "--force-script-chrootless"; "--log=%[1]s/var/log/dpkg.log"; };
`

func (d *demo) newAptClient(name string) (*aptClient, error) {
	root, err := d.workspace.makeDirectory(publicDir, name)
	if err != nil {
		return nil, err
	}
	c := &aptClient{root}
	for _, dir := range []string{
		"etc/apt/sources.list.d", "etc/apt/preferences.d", "etc/apt/apt.conf.d", "etc/apt/trusted.gpg.d", "var/lib/apt/lists/partial",
		"var/cache/apt/archives/partial", "var/lib/dpkg/info", "var/lib/dpkg/updates", "var/log/apt", "tmp",
	} {
		if err := os.MkdirAll(c.path(dir), publicDir); err != nil {
			return nil, err
		}
	}
	for file, content := range map[string][]byte{
		"apt.conf":             fmt.Appendf(nil, aptClientConfig, root),
		"etc/apt/sources.list": fmt.Appendf(nil, "deb [signed-by=%s] %s %s main\n", c.path(repositoryCertificate), d.mirrorURL(), repositorySuite),
		"var/lib/dpkg/status":  nil,
		repositoryCertificate:  d.certificates[indexKey].Binary(),
	} {
		if err := writePublic(c.path(file), content); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func (c *aptClient) path(name string) string { return filepath.Join(c.root, name) }

// run runs program in the simulated machine, and returns its standard output and standard
// error, even if it failed.
func (c *aptClient) run(ctx context.Context, program string, args ...string) (string, error) {
	env := append(os.Environ(), "LC_ALL=C.UTF-8", "APT_CONFIG="+c.path("apt.conf"))
	stdout, stderr, err := process.Tool{Program: program, Args: args, Dir: c.root, Env: env}.Output(ctx)
	if err != nil {
		err = fmt.Errorf("running %s %s: %w\n%s%s", filepath.Base(program), strings.Join(args, " "), err, stdout, stderr)
	}
	return stdout + stderr, err
}

// install runs apt-get update, and installs the named package. It returns the output of
// both commands.
func (c *aptClient) install(ctx context.Context, name string) (string, error) {
	updating, err := c.run(ctx, aptProgram, "-qq", "--error-on=any", "update")
	if err != nil {
		return updating, err
	}
	installing, err := c.run(ctx, aptProgram, "-qq", "install", "--yes", name)
	return updating + installing, err
}

// installed returns the name and version of each package that dpkg has unpacked, one per
// line.
func (c *aptClient) installed(ctx context.Context) (string, error) {
	list, err := commandOutput(ctx, c.root, "dpkg-query", "--admindir="+c.path("var/lib/dpkg"), "--show", "--showformat=${Package} ${Version}\n")
	return strings.TrimSpace(list), err
}
