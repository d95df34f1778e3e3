//go:build long

package histories_test

import (
	"context"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongRealClientsGetWhatWasAnnouncedInNamedHistoriesOfAHost(t *testing.T) {
	playOnHostsWithCommands(t, namedHostHistories)
}

func TestLongRealClientsGetWhatWasAnnouncedInRandomHistoriesOfAHost(t *testing.T) {
	playOnHostsWithCommands(t, randomHostHistories(20, 5))
}

func playOnHostsWithCommands(t *testing.T, histories map[string]hostHistory) {
	t.Helper()
	reprosign := harness.BuildCommand(t, t.TempDir())
	playOnHosts(t, histories, func(p *player, script string) {
		p.play(script, p.realProgram(reprosign))
		p.wantRealClientsToAgree()
	})
}

// realProgram returns a [program] that runs the executable at path, and kills it with SIGKILL.
func (v *vendor) realProgram(path string) program {
	return func(ctx context.Context, busURL string, args []string) outcome {
		cmd := exec.CommandContext(ctx, path, args...)
		cmd.Dir = v.dir
		cmd.Env = slices.Concat(os.Environ(), v.PublisherEnv(), []string{
			"HOME=" + v.dir, "TMPDIR=" + v.dir, "REPROSIGN_TRUST=" + trustFile, "REPROSIGN_KEY=" + publisherKey, "REPROSIGN_NATS_URL=" + busURL,
		})
		cmd.WaitDelay = time.Second
		output, err := cmd.CombinedOutput()
		if cmd.ProcessState == nil {
			return outcome{-1, err.Error()}
		}
		return outcome{cmd.ProcessState.ExitCode(), string(output)}
	}
}

// wantRealClientsToAgree has apt and dnf install everything, and wants the releases that the oracle has seen.
func (p *player) wantRealClientsToAgree() {
	files := http.FileServer(http.Dir(p.path(repositoryDir)))
	routes := http.NewServeMux()
	routes.Handle("/", files)
	routes.Handle("/"+rpmIndex+"/", http.StripPrefix("/"+rpmIndex, files)) // The machines expect a directory for each rpm index.
	web := httptest.NewServer(routes)
	defer web.Close()

	c := &customers{server: p.server, url: web.URL}
	for index, x := range p.oracle.served {
		want := offers{}
		for _, r := range x.listed {
			want[need{r.source, "amd64"}] = fileOf(x.offer(r.source))
		}
		if len(want) == 0 {
			continue
		}
		m := clients[p.formats[index].format](c, index, "amd64")
		got, result := c.install(m, m.update+"\n"+m.installAll)
		wantSuccess(p.t, result)
		if !maps.Equal(got, want) {
			p.t.Fatalf("in %s:\n%s%s", index, describeDifference(got, want), result.output)
		}
	}
}
