package postgrestest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// DebianRoot returns a directory for chroot, in which some packages of a suite of Debian and
// their dependencies are unpacked. They come from the repository that apt uses on this machine.
func DebianRoot(tb testing.TB, suite string, packages ...string) string {
	tb.Helper()
	out, err := exec.CommandContext(tb.Context(), "apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").Output()
	repositories := strings.Fields(string(out))
	if err != nil || len(repositories) == 0 {
		tb.Fatalf("apt of this machine knows no repository of Debian: %v", err)
	}
	root := filepath.Join(tb.TempDir(), "root")
	// The index of a suite in development expires within days, and a mirror may be older.
	out, err = exec.CommandContext(tb.Context(), "mmdebstrap", `--aptopt=Acquire::Check-Valid-Until "false"`,
		"--variant=extract", "--hook-dir=/usr/share/mmdebstrap/hooks/merged-usr", "--include=ca-certificates,"+strings.Join(packages, ","),
		suite, root, "deb "+repositories[0]+" "+suite+" main").CombinedOutput()
	if err != nil {
		tb.Fatalf("making a Debian root with mmdebstrap: %v\n%s", err, out)
	}
	if err := listAuthorities(root); err != nil {
		tb.Fatalf("listing the certificate authorities of a Debian root: %v", err)
	}
	return root
}

// listAuthorities writes the bundle of CA certificates in root, as the package
// ca-certificates would if it were configured and not only unpacked. Without the bundle,
// some HTTP clients do not start.
func listAuthorities(root string) error {
	files, err := filepath.Glob(filepath.Join(root, "usr/share/ca-certificates/mozilla/*.crt"))
	if err != nil {
		return err
	}
	var certificates []byte
	for _, name := range files {
		data, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		certificates = append(certificates, data...)
	}
	return os.WriteFile(filepath.Join(root, "etc/ssl/certs/ca-certificates.crt"), certificates, 0o600)
}
