//go:build e2e

package pacman

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// oddState is a state directory whose path must be quoted in the hook.
const oddState = `/it's a "state" #1`

// TestMain lets the test binary stand in for reprosign-verify when it is run as the hook or
// with the command status.
func TestMain(m *testing.M) {
	var err error
	switch strings.Join(os.Args[1:], "|") {
	case "--state|" + oddState + "|hook|pacman":
		err = hook(context.Background())
	case "status":
		err = Manager{}.CheckHooks(context.Background(), nil)
	default:
		os.Exit(m.Run())
	}
	if err != nil {
		fmt.Println(failure.InlineAdvice(err))
		os.Exit(1)
	}
}

// ourSignature stands in for a signature by the key of the repository "checked".
const ourSignature = "by our key"

// hook is a simplified install check. It accepts a package of the repository "checked" if
// the repository serves a file that is named after the package's digest.
func hook(ctx context.Context) error {
	t, err := Manager{}.Begin(ctx, os.Stdin)
	if err != nil || t == nil {
		return err
	}
	sources, err := sortSources(t)
	if err != nil {
		return err
	}
	packages, err := t.Packages(ctx, sources)
	if err != nil {
		return err
	}
	refused := map[*installcheck.Package]error{}
	for _, p := range packages {
		refusal := p.Err
		if refusal == nil {
			p.Listings[0].Index.Mirror.Fetch(ctx, []string{p.SHA256.String()}, 100, func(_ string, _ []byte, err error) { refusal = err })
		}
		if refusal == nil {
			fmt.Println("verified", p.Name)
		} else {
			refused[p] = fmt.Errorf("refused %s: %w", p.Path, refusal)
		}
	}
	t.Reconsider(ctx, sources, refused)
	return errors.Join(slices.Collect(maps.Values(refused))...)
}

// sortSources groups the indexes of s. It treats the database of the repository "checked"
// as verified, and returns an error if the strict parser rejects it.
func sortSources(s installcheck.Store) (installcheck.Sources, error) {
	sources := installcheck.Sources{CheckForeign: func(signature []byte) error {
		if string(signature) == ourSignature {
			return errors.New("signed " + ourSignature)
		}
		return nil
	}}
	for _, x := range s.Indexes() {
		if !x.IsAt("checked") {
			sources.Others = append(sources.Others, x)
			continue
		}
		if err := s.Read(x, nil, func(repoindex.Entry) error { return nil }); err != nil {
			return sources, err
		}
		sources.Verified = append(sources.Verified, x)
	}
	return sources, nil
}

// pkg is a package and its entry. It installs /from/NAME, which contains its origin.
type pkg struct {
	name, origin string
	version      string    // 1-1 by default
	file         string    // the default name includes the origin
	relation     [2]string // as in .PKGINFO
	built        bool      // the repository serves evidence
	forge        []string  // pairs of old and new text in the entry
}

func (p pkg) archive(files ...string) string {
	info := fmt.Sprintf("pkgname = %s\npkgver = %s\narch = any\n", p.name, cmp.Or(p.version, "1-1"))
	if p.relation[0] != "" {
		info += p.relation[0] + " = " + p.relation[1] + "\n"
	}
	return tarOf(append([]string{".PKGINFO", info, "from/" + p.name, p.origin}, files...)...)
}

// tarOf returns a tar archive of files, which are pairs of name and content.
func tarOf(files ...string) string {
	var out strings.Builder
	w := tar.NewWriter(&out)
	for i := 0; i < len(files); i += 2 {
		testkit.Must(0, w.WriteHeader(&tar.Header{Name: files[i], Mode: 0o755, Size: int64(len(files[i+1]))}))
		testkit.Must(w.Write([]byte(files[i+1])))
	}
	return testkit.Must(&out, w.Close()).String()
}

// machine is a pacman system with the hook installed, and with the repositories "first",
// "checked" and "last" in /srv.
type machine struct {
	*harness.Pacman

	t *testing.T
}

func newMachine(t *testing.T, system string) *machine {
	t.Helper()
	const program = "usr/local/bin/reprosign-verify"
	m := &machine{harness.NewPacman(t), t}
	self := testkit.Must(os.Executable())
	m.System = system
	m.Shared = []string{self}
	m.Environ = append(m.Environ, "GORACE=atexit_sleep_ms=0")
	m.Write(t, "own.pkg.tar", pkg{name: installcheck.OwnPackage}.archive(program, "#!/bin/sh\nexec "+words.Shell(self)+` "$@"`))
	m.sh(0, "pacman -U own.pkg.tar")
	for _, h := range testkit.Must(Manager{}.Hooks(t.Context(), []string{"/" + program, "--state", oddState})) {
		m.Write(t, h.Path, string(h.Content))
	}
	for _, repository := range []string{"first", "checked", "last"} {
		m.serve(repository, pkg{name: "only-in-" + repository})
	}
	m.configure("", "file:///srv/$repo")
	return m
}

// configure writes pacman's configuration with options, and with server as the server of
// the repository "checked".
func (m *machine) configure(options, server string) {
	m.Configure(m.t, options+"\n[first]\nServer = file:///srv/first\n[checked]\nServer = "+server+"\n[last]\nServer = file:///srv/last\n")
}

// serve replaces the database of repository with one that lists packages, both on the
// server and in the machine's copy.
func (m *machine) serve(repository string, packages ...pkg) {
	var members []string
	for _, p := range packages {
		p.origin = cmp.Or(p.origin, repository)
		p.version = cmp.Or(p.version, "1-1")
		p.file = cmp.Or(p.file, p.name+"."+p.origin+".pkg.tar")
		content := p.archive()
		digest := attest.SHA256([]byte(content)).String()
		m.Write(m.t, filepath.Join("srv", repository, p.file), content)
		if p.built {
			m.Write(m.t, filepath.Join("srv", repository, digest), "evidence")
		}
		desc := fmt.Sprintf("%%FILENAME%%\n%s\n\n%%CSIZE%%\n%d\n\n%%SHA256SUM%%\n%s\n\n%%ARCH%%\nany\n\n", p.file, len(content), digest)
		if field := p.relation[0]; field != "" {
			desc += "%" + strings.ToUpper(strings.TrimSuffix(field, "s")) + "S%\n" + p.relation[1] + "\n\n"
		}
		forge := strings.NewReplacer(p.forge...).Replace
		members = append(members, forge(p.name+"-"+p.version+"/desc"), forge(desc))
	}
	for _, dir := range []string{"srv/" + repository, "var/lib/pacman/sync"} {
		m.Write(m.t, filepath.Join(dir, repository+".db"), tarOf(members...))
	}
}

// sh runs script, expects the exit status, and returns the output. In the script, pacman
// does not prompt, and frontend runs pacman under another name to simulate a different
// program that uses libalpm.
func (m *machine) sh(status int, script string) string {
	m.t.Helper()
	const functions = `pacman() { command pacman --noconfirm "$@"; }; frontend() (exec -a frontend pacman --noconfirm "$@"); `
	return m.Run(m.t, status, "bash", "-ec", functions+script)
}

// wantInstalled checks that script installs the package "tool" from origin and prints
// texts. It then removes the package.
func (m *machine) wantInstalled(script, origin string, texts ...string) {
	m.t.Helper()
	out := m.sh(0, script)
	if got, err := os.ReadFile(filepath.Join(m.Dir, "from/tool")); string(got) != origin {
		m.t.Fatalf("%s: tool is from %q, %v; want %s:\n%s", script, got, err, origin, out)
	}
	harness.Expect(m.t, out, texts...)
	m.sh(0, "pacman -Rdd tool")
}

// wantRefused checks that script fails, prints texts, and does not install the package
// "tool".
func (m *machine) wantRefused(script string, texts ...string) {
	m.t.Helper()
	out := m.sh(1, script)
	if osfile.Exists(filepath.Join(m.Dir, "from/tool")) {
		m.t.Fatalf("%s has unpacked tool:\n%s", script, out)
	}
	harness.Expect(m.t, out, texts...)
}
