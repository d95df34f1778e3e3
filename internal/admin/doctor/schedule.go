package doctor

import (
	"slices"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

// allowForSchedule softens the finding "no process runs" in local, this machine's findings,
// if the installation is a single rebuilder, because its operator may build in a scheduled
// job elsewhere. If remote, the coordinator's findings, shows such a job, the finding
// becomes a note. Otherwise its advice mentions that possibility.
func (in installation) allowForSchedule(local, remote []health.Finding) {
	if len(in.parts) != 1 || in.parts[0].kind != rebuilder {
		return
	}
	i := slices.IndexFunc(local, func(f health.Finding) bool { return f.Text == noProcessText })
	if i < 0 {
		return
	}
	name := in.parts[0].party
	isScheduledRun := func(f health.Finding) bool { return f.Topic == health.Agent && f.Name == name+"/"+bus.ScheduledAgent }
	if !slices.ContainsFunc(remote, isScheduledRun) {
		local[i].Advice += "; if a scheduled job builds for you instead, this finding ends with its first run"
		return
	}
	local[i] = health.Finding{Level: health.Note, Topic: health.Process, Text: "rebuilder " + name + " runs on a schedule, and no process runs on this machine"}
}
