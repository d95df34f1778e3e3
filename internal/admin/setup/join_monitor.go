package setup

import (
	"bytes"
	"context"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/monitor"
)

const (
	monitorSettings = "monitor.toml"
	monitorUnit     = "reprosign-monitor.service"
	// monitorPort is the default port for metrics. Like [witnessMetricsPort], it is far
	// from the ports of the other roles.
	monitorPort = 9569
)

// MonitorOptions are the [JoinOptions] of a monitor. An empty field leaves the existing
// setting unchanged.
type MonitorOptions struct {
	Dashboards []string // URLs, in addition to the URL in the invitation
	HSMCounts  []string // URLs of the signers' metrics, which count the HSM's signatures
	Webhook    string   // file with the URL to which alarms are posted
}

// monitorInstall plans the installation of a monitor, a process that reads the log from the
// dashboards and raises alarms. hsmCount is [MonitorOptions].HSMCounts joined by commas,
// and webhook is the content of the webhook file, or nil.
type monitorInstall struct {
	joiner

	dashboards []string
	hsmCount   string
	webhook    []byte
}

// planMonitor checks the monitor's options, and returns the files and services to install.
func planMonitor(ctx context.Context, g joiner) (none rolePlan, err error) {
	if osfile.NameExists(g.Public(monitorSettings)) && !osfile.NameExists(g.Private(monitorName, seedFile)) {
		return none, failure.Advise(failure.Usagef("%s has a monitor that reprosign join did not create", g.Public("")), "choose a directory for a second monitor with --dir")
	}
	o := g.options.Monitor
	install := monitorInstall{joiner: g, dashboards: union(o.Dashboards, commaList(g.invitation.Dashboard)), hsmCount: strings.Join(o.HSMCounts, ",")}
	if len(install.dashboards) == 0 && !osfile.NameExists(g.Public(monitorSettings)) {
		return none, failure.Advise(failure.Usagef("the invitation names no dashboard, where a monitor reads the log"),
			"pass --dashboard URL, or ask an admin to run `reprosign address --public-dashboard` and to send the invitation again")
	}
	if err := checkSources("--dashboard", install.dashboards); err != nil {
		return none, err
	}
	if err := checkSources("--hsm-count", o.HSMCounts); err != nil {
		return none, err
	}
	if install.webhook, err = readWebhook(o.Webhook); err != nil {
		return none, err
	}
	port, err := freePort(ctx, loopback, monitorPort)
	if err != nil {
		return none, err
	}
	return install.buildPlan(net.JoinHostPort(loopback, strconv.Itoa(port))), nil
}

func commaList(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// union returns the elements of a, followed by the elements of b that a lacks.
func union(a, b []string) []string {
	return slices.Concat(a, slices.DeleteFunc(slices.Clone(b), func(s string) bool { return slices.Contains(a, s) }))
}

func checkSources(flag string, urls []string) error {
	for _, u := range urls {
		if _, err := monitor.Open(u); err != nil || !strings.Contains(u, "://") {
			return failure.Usagef("%s requires URLs that begin with http:// or https://, without user or query", flag)
		}
	}
	return nil
}

// readWebhook returns the content of file, which must be an HTTP or HTTPS URL, or nil if
// file is "". Its errors do not quote the URL, which may contain a secret.
func readWebhook(file string) ([]byte, error) {
	if file == "" {
		return nil, nil
	}
	if strings.Contains(file, "://") {
		return nil, failure.Usagef("--webhook requires a file of mode 0600 with the URL, because others can see arguments")
	}
	data, err := config.ReadSecretFile(file)
	if err != nil {
		return nil, failure.Usagef("--webhook: %w", err)
	}
	if u, err := url.Parse(string(bytes.TrimSpace(data))); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, failure.Usagef("--webhook: %s contains no http or https URL", file)
	}
	return data, nil
}

func (w monitorInstall) webhookFile() string { return w.Private(monitorName, "webhook") }

func (w monitorInstall) webhookSetting() string {
	return w.secretSetting(monitorName, "webhook", "webhook")
}

func (w monitorInstall) buildPlan(metrics string) rolePlan {
	s := settings.Monitor{
		Name: w.options.Name, State: w.state(monitorName), Trust: w.Public(policyFile), Metrics: metrics, HSMCount: w.hsmCount,
		NATS: settings.Bus{URL: w.invitation.Bus, Seed: w.secretSetting(monitorName, seedFile, "nats"), CA: w.caFile()},
		Logs: []settings.WatchedLog{{Name: w.trusted.Log.Origin, URL: strings.Join(w.dashboards, ",")}},
	}
	if w.webhook != nil {
		s.Webhook = w.webhookSetting()
	}
	p := part{name: monitorName, program: "reprosign log monitor", file: w.Public(monitorSettings), example: monitorSettings, settings: s}
	plan := Plan{
		Files: []File{
			{w.Private(monitorName, seedFile), "key of the monitor for the bus", private, newSeed},
			// The unit does not start without this file.
			{w.webhookFile(), "URL to which alarms are posted, if any", private, func(context.Context) ([]byte, error) { return w.webhook, nil }},
			{p.file, "settings of " + p.program, public, p.encode},
		},
		Services: []Service{{monitorName, monitorUnit, []string{metrics}}},
	}
	if w.System() {
		dir := filepath.Join(unitPath, monitorUnit+".d")
		plan.Directories = []Directory{{dir, publicDir}}
		plan.Files = append(plan.Files, File{filepath.Join(dir, "bus.conf"), "systemd drop-in", public, func(context.Context) ([]byte, error) {
			return []byte("# The monitor reports its alarms over the bus.\n[Service]\nLoadCredential=nats:" + w.Private(monitorName, seedFile) + "\n"), nil
		}})
	}
	return rolePlan{
		Plan: plan, settings: p.file, request: w.request, update: w.update,
		processes: []Process{{Name: monitorName, Program: "reprosign", Args: []string{"log", monitorName, "--config", p.file}, Health: metrics}},
	}
}

// request returns the monitor's join request, with its name and its public key for the bus.
func (w monitorInstall) request() (policydiff.JoinRequest, error) {
	nkey, err := publicSeed(w.Private(monitorName, seedFile))
	return policydiff.JoinRequest{Name: w.options.Name, NATS: nkey}, err
}

// update returns the files that apply the options and the invitation's dashboard to the
// existing settings.
func (w monitorInstall) update(context.Context) ([]fileContent, error) {
	f, err := readSettings(w.Public(monitorSettings))
	if err != nil {
		return nil, err
	}
	// Change only the first log, because the operator may have added others after it.
	if i := slices.IndexFunc(f.values, func(s setting) bool { return s.name == "logs.url" }); i >= 0 {
		old := f.values[i]
		if list := strings.Join(w.dashboardsAfter(commaList(old.value)), ","); list != old.value {
			f.splice(old.start, old.end, "", list)
		}
	}
	if w.hsmCount != "" {
		f.set("hsm_count", w.hsmCount)
	}
	var files []fileContent
	if w.webhook != nil {
		f.set("webhook", w.webhookSetting())
		files = append(files, fileContent{Path: w.webhookFile(), Data: w.webhook, Mode: private})
	}
	return append(files, f.content()), f.err
}

// dashboardsAfter returns the dashboards that replace before in the settings. An invitation
// names only one coordinator's dashboard, so unless --dashboard is given, the result keeps
// the dashboards in before.
func (w monitorInstall) dashboardsAfter(before []string) []string {
	if w.options.Monitor.Dashboards != nil {
		return w.dashboards
	}
	if all := union(w.dashboards, before); len(all) > len(before) {
		return all
	}
	return before
}
