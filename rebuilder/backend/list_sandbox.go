package backend

import (
	"context"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// ExamineSandbox returns a finding if a rebuilder's sandbox is weaker than user namespaces,
// or cannot run builds in an installed build environment. Otherwise it returns nil. A
// rebuilder chooses its sandbox at startup, so the finding holds until it is restarted.
func ExamineSandbox(ctx context.Context, s settings.Rebuilder, box *sandbox.Sandbox) []health.Finding {
	f := health.Finding{Level: health.Note, Topic: health.Security, Name: "sandbox/" + s.Name}
	if !box.Level().AtLeast(attest.IsolationUserns) {
		f.Text = fmt.Sprintf("rebuilder %s uses the weaker sandbox %s: its builds can use the network, and cannot have build environments", s.Name, box.Level())
		f.Detail = box.Report().Cause()
		// Detail is the reason why a stronger level was unavailable. If it is empty, the
		// operator chose this level, so a note is enough.
		if f.Detail != "" {
			f.Level = health.Warning
			f.Advice = fmt.Sprintf("%s; to accept the weaker sandbox instead, set sandbox.level to %q", adviseRestart(box.Report().Err()), box.Level())
		}
		return []health.Finding{f}
	}
	err := box.CheckRoots(ctx)
	if err == nil {
		return nil
	}
	f.Text = fmt.Sprintf("rebuilder %s builds only with the tools of its machine", s.Name)
	f.Detail = err.Error()
	f.Advice = adviseRestart(err)
	return []health.Finding{f}
}

func adviseRestart(cause error) string {
	steps := append(failure.Advice(cause), "restart the rebuilder when the cause is gone")
	return strings.Join(steps, "; ")
}
