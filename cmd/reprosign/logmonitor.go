package main

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/program"
	"github.com/reprosign/reprosign/monitor"
)

// monitorSettings are the monitor's; deploy/config/monitor.toml explains each.
type monitorSettings struct {
	State   string          `toml:"state" help:"directory for the state of the monitor"`
	Trust   string          `toml:"trust" help:"trust file for logs without one of their own"`
	Every   config.Duration `toml:"every" help:"time between two checks of a log"`
	Webhook string          `toml:"webhook" help:"file with the URL to which alarms are posted"`
	Metrics string          `toml:"metrics" help:"address for metrics and health checks"`
	// MaxSerial and HSMCount are those of the logs that name none.
	MaxSerial int64  `toml:"max_serial" help:"highest expected serial of a policy; 0 means any"`
	HSMCount  string `toml:"hsm_count" help:"URL of the signer's metrics listener"`
	Patience  struct {
		Unreachable config.Duration `toml:"unreachable" help:"how long a log may be unreachable"`
		Evidence    config.Duration `toml:"evidence" help:"how long evidence may be missing after a decision"`
		HSM         config.Duration `toml:"hsm" help:"how long the HSM may count more signatures than the log"`
		Expiry      config.Duration `toml:"expiry" help:"how long before a policy or key expires there is an alarm"`
		Stale       config.Duration `toml:"stale" help:"how old a checkpoint may be; 0s means as in the policy"`
	} `toml:"patience"`
	Logs []watchedLog `toml:"logs"` // in the file alone: a list of tables has no flag
	Log  program.Log  `toml:"log"`
}

// watchedLog is a log to follow.
type watchedLog struct {
	URL       string `toml:"url"`
	Trust     string `toml:"trust"`
	MaxSerial int64  `toml:"max_serial"`
	HSMCount  string `toml:"hsm_count"`

	Indexes []watchedIndex `toml:"indexes"`
}

// watchedIndex is a published repository index to compare with the log.
type watchedIndex struct {
	Suite string `toml:"suite"`
	Name  string `toml:"name"`
	URL   string `toml:"url"`
}

func monitorDefaults() monitorSettings {
	s := monitorSettings{Every: config.Duration(monitor.DefaultEvery), Log: program.DefaultLog}
	s.Patience.Unreachable = config.Duration(monitor.DefaultUnreachable)
	s.Patience.Evidence = config.Duration(monitor.DefaultEvidence)
	s.Patience.HSM = config.Duration(monitor.DefaultDevice)
	s.Patience.Expiry = config.Duration(monitor.DefaultExpiry)
	return s
}

type monitorDocument struct {
	Schema   string          `json:"schema"`
	Raised   []monitor.Alarm `json:"raised"`
	Standing []monitor.Alarm `json:"standing"`
}

func (a *app) logMonitorCommand() *cobra.Command {
	var urls []string
	var once bool
	var output string
	cmd := program.Command(environOf(a, monitorDefaults()), "monitor [URL|DIR ...]", "Watch evidence logs and raise alarms", monitorDefaults(),
		func(ctx context.Context, s monitorSettings) error {
			a.begun = true
			if err := oneOf("output", output, "text", "json"); err != nil {
				return err
			}
			for _, url := range urls {
				s.Logs = append(s.Logs, watchedLog{URL: url})
			}
			c, err := s.config()
			if err != nil {
				return err
			}
			if once {
				return a.monitorOnce(ctx, c, s, output)
			}
			return runMonitor(ctx, c, s)
		})
	cmd.Args = cobra.ArbitraryArgs
	cmd.PreRunE = func(_ *cobra.Command, args []string) error {
		urls = args
		return nil
	}
	cmd.Long = `Watch evidence logs from outside, and raise an alarm when a log does what a correct log never does. Examples are two
histories, a log that became shorter, a missing statement, a signature without a decision, a decision without enough
votes, a file name that was decided twice, and a rebuilder that signed two different results. There are also alarms for
an unexpected policy, a policy or key that expires soon, an old checkpoint, and a weaker rule for a repository index.

With the setting hsm_count, the monitor compares the HSM's own count of signatures with the log. With indexes, it checks
published repository indexes against the log.

The monitor continues where it stopped; its state is in the directory --state. Each alarm is reported once: in the log
of this program, in its metrics, and to the webhook. With --once it looks once and ends. The exit status is then 7 if there
is an alarm, and 5 if a log, the HSM's count or an index could not be read.`
	cmd.Example = `  reprosign log monitor --config /etc/reprosign/monitor.toml
  reprosign log monitor --once --state ./monitor --trust policy.json https://log.example.org https://mirror.example.net/log`
	cmd.AddCommand(checkOf(a, "  reprosign log monitor check --config monitor.toml", "Check whether a monitor could start with these settings", monitorDefaults(), checkMonitor))
	cmd.Flags().BoolVar(&once, "once", false, "look once and end")
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

// config is the monitor that the settings ask for.
func (s monitorSettings) config() (monitor.Config, error) {
	c := monitor.Config{
		Dir: s.State, Every: time.Duration(s.Every),
		Patience: monitor.Patience{
			Unreachable: time.Duration(s.Patience.Unreachable), Evidence: time.Duration(s.Patience.Evidence),
			Device: time.Duration(s.Patience.HSM), Expiry: time.Duration(s.Patience.Expiry), Stale: time.Duration(s.Patience.Stale),
		},
	}
	if s.State == "" {
		return c, failure.Usagef("no setting state; give --state DIR, a directory for the state of the monitor")
	}
	if len(s.Logs) == 0 {
		return c, failure.Usagef("no log; name one, or put [[logs]] into the configuration file")
	}
	if s.Every <= 0 {
		return c, failure.Usagef("setting every is %v, must be more than 0", time.Duration(s.Every))
	}
	if s.Webhook != "" {
		url, err := config.ReadSecretFile(s.Webhook)
		if err != nil {
			return c, fmt.Errorf("setting webhook: %w", err)
		}
		c.Webhook = strings.TrimSpace(string(url))
	}
	for _, l := range s.Logs {
		w, err := s.watched(l)
		if err != nil {
			return c, err
		}
		c.Logs = append(c.Logs, w)
	}
	return c, nil
}

func (s monitorSettings) watched(l watchedLog) (monitor.Watched, error) {
	var w monitor.Watched
	serial, trust, count := l.MaxSerial, l.Trust, l.HSMCount
	if serial == 0 {
		serial = s.MaxSerial
	}
	if serial < 0 {
		return w, failure.Usagef("setting max_serial is %d, must be 0 or a serial", serial)
	}
	w.MaxSerial = uint64(serial)
	if trust == "" {
		trust = s.Trust
	}
	if count == "" {
		count = s.HSMCount
	}
	if trust == "" {
		return w, failure.Advise(failure.Usagef("no trust file for %s", l.URL), "give --trust FILE: the signed policy that you were handed by the admins")
	}
	var err error
	if w.Trust, err = readTrust(trust); err != nil {
		return w, err
	}
	if w.Source, err = monitor.Open(l.URL); err != nil {
		return w, failure.New(failure.Usage, err)
	}
	if count != "" {
		if w.Device, err = monitor.Open(strings.TrimSuffix(count, "/metrics")); err != nil {
			return w, failure.Usagef("setting hsm_count: %w", err)
		}
	}
	for _, x := range l.Indexes {
		folder, file := path.Split(x.URL)
		source, err := monitor.Open(folder)
		if err == nil && (x.Suite == "" || x.Name == "" || file == "") {
			err = errors.New("suite, name and the URL of the index file are needed")
		}
		if err != nil {
			return w, failure.Usagef("setting indexes, of log %s: %w", l.URL, err)
		}
		w.Repositories = append(w.Repositories, monitor.Repository{Suite: x.Suite, Index: x.Name, Source: source, File: file})
	}
	return w, nil
}

func checkMonitor(ctx context.Context, c *program.Checkup, s monitorSettings) {
	m, err := s.config()
	if !c.Report("settings", "complete", err) {
		return
	}
	c.Directory("state", s.State)
	read := func(what string, source monitor.Source, file string) {
		within, cancel := context.WithTimeout(ctx, program.CheckTime)
		defer cancel()
		_, err := source.Get(within, file, attest.MaxIndex)
		c.Report(what, source.String(), err)
	}
	for _, l := range m.Logs {
		read("log", l.Source, "checkpoint")
		if l.Device != nil {
			read("signer's count of signatures", l.Device, "metrics")
		}
		for _, r := range l.Repositories {
			read("index "+r.Index+" of suite "+r.Suite, r.Source, r.File)
		}
	}
}

// errAlarm says that a person has to look.
var errAlarm = errors.New("there are alarms")

func (a *app) monitorOnce(ctx context.Context, c monitor.Config, s monitorSettings, output string) (err error) {
	p, err := program.New(s.Log, "")
	if err != nil {
		return err
	}
	c.Logger = p.Log
	m, err := monitor.New(c)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	pass, err := m.Once(ctx)
	if err != nil {
		return err
	}
	if output == "json" {
		if err := a.printJSON(monitorDocument{"reprosign/log-monitor/v1", append([]monitor.Alarm{}, pass.Raised...), append([]monitor.Alarm{}, pass.Standing...)}); err != nil {
			return err
		}
	} else {
		for _, r := range pass.Raised {
			word := "alarm"
			if r.Kind.Announces() {
				word = "note"
			}
			a.printStep(word, r.Log+": "+r.String())
		}
		for _, r := range pass.Standing {
			a.printStep("alarm", fmt.Sprintf("%s: %s (since %v)", r.Log, r, r.At))
		}
	}
	missed := errors.Join(pass.Missed...)
	switch {
	case pass.Alarming():
		return failure.New(failure.Alarm, errors.Join(errAlarm, missed))
	case missed != nil:
		return failure.Advise(failure.New(failure.Unavailable, missed),
			"what could not be reached was not checked; check address and network, and run the command again")
	}
	return nil
}

func runMonitor(ctx context.Context, c monitor.Config, s monitorSettings) error {
	p, err := program.New(s.Log, s.Metrics)
	if err != nil {
		return err
	}
	return p.Run(ctx, func(ctx context.Context, ready func()) (err error) {
		c.Logger = p.Log
		m, err := monitor.New(c)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, m.Close()) }()
		p.Measure(m)
		ready()
		return m.Run(ctx)
	})
}
