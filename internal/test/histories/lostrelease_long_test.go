//go:build long

package histories_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// A release that is submitted again gets another signature for the same path in the repository.
func TestLongTheJobOfALostReleaseKeepsTheServedRPM(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		kind  hostKind
		flags []string // before the address
	}{
		"directory": {bucket, nil},
		"bucket":    {bucket, []string{"--remote"}},
		"branch":    {branch, []string{"--remote"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := &player{host: newHost(newVendor(t), c.kind)}
			p.program = p.runInProcess
			runJob := func(r release) {
				job := p.start(slices.Concat([]string{"publish"}, c.flags, []string{p.address}, p.build(r)), step{})
				job.wait()
				if job.result.status != failure.OK {
					t.Fatalf("the job has ended with status %d:\n%s", job.result.status, job.result.output)
				}
				p.settle()
				for index, served := range p.currentView() {
					testkit.Check(t, served.damage)
					if got := served.offer(r.source); got != r {
						t.Fatalf("index %s offers %v, want %v", index, got, r)
					}
				}
			}
			lost := parseStep("job app=2").release
			runJob(parseStep("job app=1").release)
			p.backUp()
			runJob(lost)
			path := testkit.Must(filepath.Glob(p.path(repositoryDir, "Packages/*/*", dnf.fileName(fileOf(lost)))))[0]
			served := testkit.Must(os.ReadFile(path))

			p.restore()
			p.submit(lost)
			runJob(lost)
			if !bytes.Equal(testkit.Must(os.ReadFile(path)), served) {
				t.Error("the served rpm has changed")
			}
			runJob(parseStep("job app=3").release)
		})
	}
}
