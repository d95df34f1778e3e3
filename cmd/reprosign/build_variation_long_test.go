//go:build long

package main

import (
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongBuildFindsWhatDiffersBetweenRebuilders(t *testing.T) {
	t.Parallel()
	testkit.Require(t, testkit.Mount)
	r := projectWith(t, `mkdir d; (cd d; touch $(seq 30)); ls -U d >order.txt; stat -c %d:%i d >inode.txt; nproc >cpus.txt; uname -r >kernel.txt
  cat /proc/self/uid_map >slot.txt; id >user.txt; (pwd; uname -n; env) >place.txt; stat -c '%u %y' "$REPROSIGN_INPUTS" >inputs.txt`)
	b := buildLocally(t.Context(), t, io.Discard, r.Dir)
	b.expect(t, failure.Refused, "differs: kernel.txt", "differs: slot.txt", "same: user.txt", "same: place.txt", "same: inputs.txt")
	if runtime.NumCPU() > 1 {
		b.expect(t, failure.Refused, "differs: cpus.txt")
	}
	if !strings.Contains(b.said, "no other file system") {
		b.expect(t, failure.Refused, "differs: order.txt", "differs: inode.txt")
	}
}

func TestLongBuildThatRefusesAnOldKernelIsRepeatedWithAWarning(t *testing.T) {
	t.Parallel()
	r := projectWith(t, `uname -r | grep -v '^2\.6'; echo a >a.txt`)
	buildLocally(t.Context(), t, io.Discard, r.Dir).expect(t, failure.OK, "may fail on rebuilders", "second build again")
}

func TestLongBuildAdvisesNormalizeAndThatHelps(t *testing.T) {
	t.Parallel()
	const file = `name: hello
command: |
  mkdir d dist; (cd d; touch $(seq 30); echo a >1; ln 1 hard; ln -s 1 soft)
  tar -czf "dist/a-$REPROSIGN_VERSION.tgz" d; zip -qry dist/b.zip d
  date >d/1; tar -cf dist/dated.tar d
outputs: [dist/*]
`
	const setting = `normalize: ["dist/a-${REPROSIGN_VERSION}.tgz", "dist/b.zip"]`
	r := gitsourcetest.New(t, map[string]string{".reprosign.yaml": file, "tarfile.py": "raise SystemExit(1)"})
	buildLocally(t.Context(), t, io.Discard, r.Dir).expect(t, failure.Refused, setting)
	testkit.Check(t, os.WriteFile(filepath.Join(r.Dir, ".reprosign.yaml"), []byte(file+setting), 0o644))
	buildLocally(t.Context(), t, io.Discard, r.Dir).expect(t, failure.Refused, "same: a-0.0.0.tgz", "same: b.zip", "differs: dated.tar")
}
