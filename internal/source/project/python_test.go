package project_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var setuptoolsWheel = "inputs: [{url: 'https://example.org/setuptools-80.0-py3-none-any.whl', sha256: " + digits + "}]\n"

func TestAWheelReplacesDebiansPackage(t *testing.T) {
	tree := requiring(`"setuptools>=77", "Cython", "pbr"`)
	tree[project.FileName] = setuptoolsWheel + "locks: [build.txt]"
	tree["build.txt"] = "cython==3.0 --hash=sha256:" + digits
	p := mustRead(t, tree)
	if got := p.Packages(); !slices.Equal(got, []string{"build-essential", "git", "python3-dev", "python3-pbr", "python3-pip"}) {
		t.Errorf("packages %q", got)
	}
	// python3-pip may depend on it.
	testkit.Check(t, p.CheckVersions(buildenv.List{Packages: []buildenv.Package{{Name: "python3-setuptools", Version: "66.1-1"}}}))
}

func TestTheLockCommandHasOnlyQuotedRequirements(t *testing.T) {
	p := mustRead(t, requiring(`"a>=1", "b; os_name == 'nt'", "--index-url x", "c @ https://example.org/c", "$(d)", "e\u001b"`))
	const want = `printf '%s\n' 'a>=1' 'b; os_name == "nt"' late | uv pip compile `
	if got := p.LockCommand("late", "a>=1"); !strings.HasPrefix(got, want) {
		t.Errorf("got %s, want %s…", got, want)
	}
}

func TestALockCommandThatNoStatementCanCarryBecomesAHint(t *testing.T) {
	p := mustRead(t, requiring(`"`+strings.Repeat("a", 80)+`"`))
	err := p.AdviseLock(errors.New("too old"), p.NewerTools())
	wantError(t, err, "the command that reprosign build prints")
	if advice := failure.Advice(err); len(advice) != 1 || !strings.HasSuffix(advice[0], p.LockCommand()) {
		t.Errorf("advice %q", advice)
	}
}
