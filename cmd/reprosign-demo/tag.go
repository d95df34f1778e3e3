package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// The project that is released from a Git tag.
const (
	projectName    = "greeting"
	projectVersion = "1.2"
	projectTag     = "v" + projectVersion
	maintainerName = "maintainer"
)

var projectFiles = map[string]string{
	"README.md":   "# greeting\n\nPrints a greeting.\n",
	"greeting.py": "def main() -> None:\n    print(\"Hello, world\")\n",
	"pyproject.toml": `[build-system]
requires = ["setuptools"]
build-backend = "setuptools.build_meta"

[project]
name = "` + projectName + `"
version = "` + projectVersion + `"
scripts = {greeting = "greeting:main"}
`,
}

func (d *demo) taggedRelease() *release {
	return &release{
		name: projectName, suite: "releases", version: projectVersion, wantState: bus.StateSigned, backend: attest.GitBackend,
		kinds: []string{packaging.Wheel, packaging.Sdist, packaging.File}, environment: true, source: d.taggedSource,
		story: "A Python project in Git, without any recipe. The policy names the key of its maintainer, and each rebuilder checks\n" +
			"that this key signed the tag. Then each installs Python, which takes a minute or two, and builds a source\n" +
			"tarball, an sdist and a wheel.",
	}
}

// taggedSource returns the arguments that submit the tag. It fails if an earlier download
// from Debian's mirror has failed, because the rebuilders would install Python from there.
func (d *demo) taggedSource(_ context.Context, r *release) ([]string, error) {
	if d.mirrorErr != nil {
		return nil, d.mirrorErr
	}
	d.screen.event(maintainerName, "signed the tag %s with %v", projectTag, r.tagKeys[0])
	return []string{r.checkout + "@" + projectTag, "--cache", d.workspace.partyPath(archiveDir)}, nil
}

// tagProject creates the project's Git repository, and signs its tag with a new SSH key for
// the maintainer.
func (d *demo) tagProject(ctx context.Context, r *release) error {
	home, err := d.workspace.makeDirectory(privateDir, maintainerName)
	if err != nil {
		return err
	}
	if r.checkout, err = d.workspace.makeDirectory(privateDir, filepath.Join(maintainerName, projectName)); err != nil {
		return err
	}
	for name, content := range projectFiles {
		if err := writePublic(filepath.Join(r.checkout, name), []byte(content)); err != nil {
			return err
		}
	}
	key := filepath.Join(home, "key")
	for _, argv := range [][]string{
		{"ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", maintainerName, "-f", key},
		{"git", "init", "--quiet"},
		{"git", "remote", "add", "origin", "https://demo.reprosign.example/" + projectName + ".git"},
		{"git", "config", "user.name", "Demo maintainer"},
		{"git", "config", "user.email", "maintainer@demo.reprosign.example"},
		{"git", "add", "."},
		{"git", "commit", "--quiet", "--message", "Print a greeting"},
		{"git", "-c", "gpg.format=ssh", "tag", "--local-user", key, "--message", projectName + " " + projectVersion, projectTag},
	} {
		// Use a clean environment, so that the user's Git hooks and keys are not involved.
		env := []string{"PATH=" + os.Getenv("PATH"), "HOME=" + home, "GIT_CONFIG_NOSYSTEM=1"}
		tool := process.Tool{Program: argv[0], Args: argv[1:], Dir: r.checkout, Env: env}
		if stdout, stderr, err := tool.Output(ctx); err != nil {
			return fmt.Errorf("tagging %s: %s: %w\n%s%s", projectName, argv[0], err, stdout, stderr)
		}
	}
	public, err := os.ReadFile(key + ".pub")
	if err != nil {
		return err
	}
	r.tagKeys, err = gitsource.ReadKeys(public)
	return err
}
