package backend

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/process"
)

// maxEnvironmentValue is the maximum length that package attest allows for a value in a
// statement's environment, the map in which a rebuilder describes its machine and tools.
const maxEnvironmentValue = 256

// Keys in a statement's environment that describe a container image: its reference in the
// recipe, and the digest of the manifest that was chosen for this platform.
const (
	environmentImage    = "image"
	environmentManifest = "manifest"
)

// environment describes what a build is made with. It helps to explain differing outputs,
// and rebuilders need not agree on it.
//
// Its keys include os, kernel, machine and cpu. If the recipe pins a list of packages or a
// container image to build in, it also has that list's digest or that image's reference.
// Otherwise it has the back-end's toolchain and, on hosts with dpkg, a digest of the
// installed packages under the key "packages".
func environment(ctx context.Context, b Backend, job Job) (map[string]string, error) {
	env := map[string]string{"machine": runtime.GOARCH}
	var uname unix.Utsname
	if err := unix.Uname(&uname); err != nil {
		return env, fmt.Errorf("reading the kernel version: %w", err)
	}
	env["kernel"] = printable(unix.ByteSliceToString(uname.Release[:]))
	env["cpu"] = printable(cpuModel())
	env["os"] = printable(osRelease())
	if pinned, ok := packageListOf(job.Recipe.Sources); ok {
		env[attest.EnvironmentList] = pinned.SHA256.String()
		return env, nil
	}
	if reference := imageOf(job.Recipe); reference != "" {
		env[environmentImage] = printable(reference[max(0, len(reference)-maxEnvironmentValue):]) // the digest is at the end
		return env, nil
	}
	packages, err := hostPackages.digest(ctx)
	if err != nil {
		return env, err
	}
	if packages != "" {
		env["packages"] = packages
	}
	tools, err := b.Toolchain(ctx, job)
	if err != nil {
		return env, fmt.Errorf("querying the toolchain of back-end %s: %w", b.Name(), err)
	}
	for name, value := range tools {
		env[name] = printable(value)
	}
	return env, nil
}

func osRelease() string {
	fields, err := osfile.ReadOSRelease("/etc/os-release")
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(fields["ID"] + " " + fields["VERSION_ID"])
}

func cpuModel() string {
	data, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return "unknown"
	}
	for line := range strings.Lines(string(data)) {
		if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
			return strings.TrimSpace(value)
		}
	}
	return "unknown"
}

// runOnHost runs a program of the rebuilder's host, outside the sandbox and with a fixed
// environment, and returns its standard output. HOME is unset, so that the program leaves
// no files behind.
func runOnHost(ctx context.Context, name string, args ...string) (string, error) {
	env := []string{"PATH=/usr/bin:/bin", "LC_ALL=C.UTF-8", "GOENV=off", "GOTOOLCHAIN=local", "GOFLAGS="}
	out, _, err := process.Tool{Program: name, Args: args, Dir: "/", Env: env}.Output(ctx)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return "", Fault(attest.CauseConfiguration, "install "+name+", or change the setting that names it", fmt.Errorf("running %s: %w", name, err))
	}
	if err != nil {
		return "", fmt.Errorf("running %s: %w", name, err)
	}
	return out, nil
}

func firstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return strings.TrimSpace(line)
}

// printable makes s a valid value for a statement's environment. It replaces everything but
// printable ASCII with "?", and truncates the result.
func printable(s string) string {
	s = strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, s)
	return s[:min(len(s), maxEnvironmentValue)]
}

var hostPackages = &dpkgDatabase{dir: "/var/lib/dpkg"}

// dpkgDatabase computes a digest of the packages installed on the host, which a rebuilder
// puts into its statements to help explain differing builds. It caches the digest until
// dpkg's database changes, because querying dpkg takes longer than a small build.
type dpkgDatabase struct {
	dir string

	mu         sync.Mutex
	statusFile fs.FileInfo // dpkg's file "status" at the time when cached was computed
	cached     string
}

// digest returns "dpkg-sha256:" followed by the digest of dpkg-query's list of packages,
// with their versions and states. It returns "" on systems without dpkg.
func (d *dpkgDatabase) digest(ctx context.Context) (string, error) {
	const query = "/usr/bin/dpkg-query"
	if _, err := os.Stat(query); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	// dpkg journals changes in the directory "updates", and replaces the file "status" when
	// it finishes. So the cache is valid while that directory is empty or unreadable, and
	// that file is the same.
	updates, _ := os.ReadDir(filepath.Join(d.dir, "updates"))
	status, err := os.Stat(filepath.Join(d.dir, "status"))
	if err == nil && len(updates) == 0 && os.SameFile(status, d.statusFile) && status.ModTime().Equal(d.statusFile.ModTime()) {
		return d.cached, nil
	}
	list, err := runOnHost(ctx, query, "--admindir", d.dir, "-W", "-f", "${binary:Package} ${Version} ${db:Status-Abbrev}\n")
	if err != nil {
		return "", err
	}
	d.statusFile = status
	d.cached = "dpkg-sha256:" + attest.SHA256([]byte(list)).String()
	return d.cached, nil
}
