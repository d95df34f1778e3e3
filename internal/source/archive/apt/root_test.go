package apt_test

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/buildenv"
)

// aptRoot is an isolated apt configuration with its own package lists. Its dpkg status
// contains the base system of a builder: the essential packages, build-essential and
// fakeroot.
type aptRoot struct{ dir string }

func newAptRoot(t *testing.T, sourcesList string) *aptRoot {
	t.Helper()
	r := &aptRoot{t.TempDir()}
	for _, dir := range []string{"lists/partial", "archives/partial", "none"} {
		if err := os.MkdirAll(filepath.Join(r.dir, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	r.write(t, "sources.list", sourcesList)
	r.write(t, "status", "")
	r.write(t, "apt.conf", fmt.Sprintf(`#clear APT::Update;
#clear Acquire::IndexTargets;
Acquire::IndexTargets::deb::Packages { MetaKey "$(COMPONENT)/binary-$(ARCHITECTURE)/Packages"; ShortDescription "Packages"; Description "Packages"; };
Acquire::IndexTargets::deb-src::Sources { MetaKey "$(COMPONENT)/source/Sources"; ShortDescription "Sources"; Description "Sources"; };
Acquire::Languages "none";
APT::Architecture "amd64";
APT::Architectures { "amd64"; };
APT::Install-Recommends "false";
APT::Sandbox::User "root";
APT::Update::Error-Mode "any";
Dir::State::lists "%[1]s/lists";
Dir::State::status "%[1]s/status";
Dir::State::extended_states "%[1]s/extended_states";
Dir::Cache "%[1]s";
Dir::Etc::sourcelist "%[1]s/sources.list";
Dir::Etc::sourceparts "%[1]s/none";
Dir::Etc::preferences "%[1]s/none/preferences";
Dir::Etc::preferencesparts "%[1]s/none";
`, r.dir))
	r.run(t, "apt-get", "update")

	var essential []string
	known, versioned := regexp.MustCompile(`(?m)^Package: (\S+)$`), regexp.MustCompile(`(?m)^Version: (\S+)$`)
	packages := strings.Split(r.run(t, "apt-cache", "dumpavail"), "\n\n")
	for _, p := range packages {
		if strings.Contains(p, "\nEssential: yes") {
			essential = append(essential, known.FindStringSubmatch(p)[1])
		}
	}
	base := r.chooses(t, append([]string{"install", "build-essential", "fakeroot"}, essential...)...)
	var status strings.Builder
	for _, p := range packages {
		name, version := known.FindStringSubmatch(p), versioned.FindStringSubmatch(p)
		if name != nil && slices.Contains(base, name[1]+" "+version[1]) {
			status.WriteString(strings.TrimSpace(p) + "\nStatus: install ok installed\n\n")
		}
	}
	r.write(t, "base", strings.Join(base, "\n"))
	r.write(t, "status", status.String())
	return r
}

func (r *aptRoot) write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func (r *aptRoot) run(t *testing.T, name string, args ...string) string {
	t.Helper()
	if strings.HasPrefix(name, "apt-") {
		// Container images turn apt's caches off, in files that override APT_CONFIG.
		args = append([]string{"-o", "Dir::Cache::pkgcache=pkgcache.bin", "-o", "Dir::Cache::srcpkgcache=srcpkgcache.bin", "-o", "Acquire::GzipIndexes=false"}, args...)
	}
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C", "APT_CONFIG="+filepath.Join(r.dir, "apt.conf"))
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %v (Debian package apt): %v\n%s%s", name, args, err, out, stderr.String())
	}
	return string(out)
}

// chooses returns "name version" for each package that apt-get would download if run with
// args.
func (r *aptRoot) chooses(t *testing.T, args ...string) []string {
	t.Helper()
	var chosen []string
	// A simulation would check all packages again after each step, which takes many seconds.
	files := r.run(t, "apt-get", append([]string{"--print-uris", "--yes", "-o", "Debug::NoLocking=true"}, args...)...)
	for _, m := range regexp.MustCompile(`(?m)^'\S+' ([^_ ]+)_([^_ ]+)_\S+\.deb `).FindAllStringSubmatch(files, -1) {
		chosen = append(chosen, m[1]+" "+strings.ReplaceAll(m[2], "%3a", ":"))
	}
	return chosen
}

// buildsWith returns name and version of all packages with which apt would build a source.
func (r *aptRoot) buildsWith(t *testing.T, source string, options ...string) []string {
	t.Helper()
	return r.onBase(t, append(options, "build-dep", source)...)
}

// onBase returns "name version", sorted, for the packages of the base system and those that
// apt-get would add if run with args.
func (r *aptRoot) onBase(t *testing.T, args ...string) []string {
	t.Helper()
	base, err := os.ReadFile(filepath.Join(r.dir, "base"))
	if err != nil {
		t.Fatal(err)
	}
	all := append(strings.Split(string(base), "\n"), r.chooses(t, args...)...)
	slices.Sort(all)
	return all
}

// versions returns name and version of the packages in a list.
func versions(l buildenv.List) []string {
	all := make([]string, len(l.Packages))
	for i, p := range l.Packages {
		all[i] = p.Name + " " + p.Version
	}
	slices.SortFunc(all, cmp.Compare[string])
	return all
}
