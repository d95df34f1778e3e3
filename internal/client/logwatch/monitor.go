// Package logwatch runs a monitor or a witness from its settings. It does the work of reprosign
// log monitor and reprosign witness, and keeps configuration and processes out of the packages
// monitor and witness, which others import.
package logwatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/service/program"
	"github.com/reprosign/reprosign/monitor"
)

// Monitor has the settings of a monitor; deploy/config/monitor.toml explains each.
type Monitor struct {
	State   string          `toml:"state" help:"directory for the state of the monitor"`
	Trust   string          `toml:"trust" help:"trust file for logs without one of their own"`
	Every   config.Duration `toml:"every" help:"time between two checks of a log"`
	Webhook string          `toml:"webhook" help:"file with the URL to which alarms are posted"`
	Metrics string          `toml:"metrics" help:"address for metrics and health checks"`
	// MaxSerial and HSMCount are for the logs that do not set their own.
	MaxSerial int64  `toml:"max_serial" help:"highest expected serial of a policy; 0 means any"`
	HSMCount  string `toml:"hsm_count" help:"URL of the signer's metrics listener"`
	Patience  struct {
		Unreachable config.Duration `toml:"unreachable" help:"how long a log may be unreachable"`
		Evidence    config.Duration `toml:"evidence" help:"how long evidence may be missing after a decision"`
		HSM         config.Duration `toml:"hsm" help:"how long the HSM may count more signatures than the log"`
		Expiry      config.Duration `toml:"expiry" help:"how long before a policy or key expires to raise an alarm"`
		Stale       config.Duration `toml:"stale" help:"how old a checkpoint may be; 0s means as in the policy"`
	} `toml:"patience"`
	Logs []Log       `toml:"logs"` // only in the file: a list of tables has no flag
	Log  program.Log `toml:"log"`
}

// Log is a log to watch. Settings other than URL default to those of the [Monitor].
type Log struct {
	URL       string `toml:"url"`
	Trust     string `toml:"trust"`
	MaxSerial int64  `toml:"max_serial"`
	HSMCount  string `toml:"hsm_count"`

	Indexes []Index `toml:"indexes"`
}

// Index is a published repository index to compare with the log.
type Index struct {
	Suite string `toml:"suite"`
	Name  string `toml:"name"`
	URL   string `toml:"url"` // of the index file
}

// DefaultMonitor returns the default settings.
func DefaultMonitor() Monitor {
	s := Monitor{Every: config.Duration(monitor.DefaultEvery), Log: program.DefaultLog}
	s.Patience.Unreachable = config.Duration(monitor.DefaultUnreachable)
	s.Patience.Evidence = config.Duration(monitor.DefaultEvidence)
	s.Patience.HSM = config.Duration(monitor.DefaultDevice)
	s.Patience.Expiry = config.Duration(monitor.DefaultExpiry)
	return s
}

// Run watches the logs until ctx ends.
func (s Monitor) Run(ctx context.Context) error {
	c, p, err := s.prepare(s.Metrics)
	if err != nil {
		return err
	}
	return p.Run(ctx, func(ctx context.Context, ready func()) error {
		m, err := monitor.New(c)
		if err != nil {
			return err
		}
		p.Measure(m)
		ready()
		return errors.Join(m.Run(ctx), m.Close())
	})
}

// Once checks each log once, and passes the result to report. Then it returns
// [failure.Alarm] if there is an alarm, or else [failure.Unavailable] if something could not be read.
func (s Monitor) Once(ctx context.Context, report func(monitor.Pass) error) (err error) {
	c, _, err := s.prepare("")
	if err != nil {
		return err
	}
	m, err := monitor.New(c)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	pass, err := m.Once(ctx)
	if err != nil {
		return err
	}
	if err := report(pass); err != nil {
		return err
	}
	missed := errors.Join(pass.Missed...)
	if pass.Alarming() {
		return failure.New(failure.Alarm, errors.Join(errors.New("there are alarms"), missed))
	}
	return failure.Advise(failure.New(failure.Unavailable, missed),
		"what could not be reached was not checked; check address and network, and run the command again")
}

// CheckMonitor reports whether a monitor could start, and read all that it watches.
func CheckMonitor(ctx context.Context, c *program.Checkup, s Monitor) {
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

// prepare returns the monitor's configuration, and a program that serves metrics at an address.
func (s Monitor) prepare(metrics string) (monitor.Config, *program.Program, error) {
	c, err := s.config()
	if err != nil {
		return c, nil, err
	}
	p, err := program.New(s.Log, metrics)
	if err != nil {
		return c, nil, err
	}
	c.Logger = p.Log
	return c, p, nil
}

func (s Monitor) config() (monitor.Config, error) {
	c := monitor.Config{
		Dir: s.State, Every: time.Duration(s.Every),
		Patience: monitor.Patience{
			Unreachable: time.Duration(s.Patience.Unreachable), Evidence: time.Duration(s.Patience.Evidence),
			Device: time.Duration(s.Patience.HSM), Expiry: time.Duration(s.Patience.Expiry), Stale: time.Duration(s.Patience.Stale),
		},
	}
	switch {
	case s.State == "":
		return c, failure.Usagef("setting state is missing; give --state DIR, a directory for the state of the monitor")
	case len(s.Logs) == 0:
		return c, failure.Usagef("no log; name one, or put [[logs]] into the configuration file")
	case s.Every <= 0:
		return c, failure.Usagef("setting every is %v, must be more than 0", c.Every)
	}
	if s.Webhook != "" {
		url, err := config.ReadSecretFile(s.Webhook)
		if err != nil {
			return c, fmt.Errorf("setting webhook: %w", err)
		}
		c.Webhook = strings.TrimSpace(string(url))
	}
	for _, l := range s.Logs {
		l.Trust, l.MaxSerial, l.HSMCount = cmp.Or(l.Trust, s.Trust), cmp.Or(l.MaxSerial, s.MaxSerial), cmp.Or(l.HSMCount, s.HSMCount)
		w, err := l.watched()
		if err != nil {
			return c, err
		}
		c.Logs = append(c.Logs, w)
	}
	return c, nil
}

func (l Log) watched() (monitor.Watched, error) {
	var w monitor.Watched
	if l.MaxSerial < 0 {
		return w, failure.Usagef("setting max_serial is %d, must be 0 or a serial", l.MaxSerial)
	}
	w.MaxSerial = uint64(l.MaxSerial)
	if l.Trust == "" {
		return w, failure.Advise(failure.Usagef("no trust file for %s", l.URL), "give --trust FILE: the signed policy that you got from the admins")
	}
	var err error
	if w.Trust, err = verify.ReadTrust(l.Trust); err != nil {
		return w, err
	}
	if w.Source, err = monitor.Open(l.URL); err != nil {
		return w, failure.New(failure.Usage, err)
	}
	if l.HSMCount != "" {
		if w.Device, err = monitor.Open(strings.TrimSuffix(l.HSMCount, "/metrics")); err != nil {
			return w, failure.Usagef("setting hsm_count: %w", err)
		}
	}
	for _, x := range l.Indexes {
		folder, file := path.Split(x.URL)
		source, err := monitor.Open(folder)
		if err == nil && (x.Suite == "" || x.Name == "" || file == "") {
			err = errors.New("suite, name and the URL of the index file are required")
		}
		if err != nil {
			return w, failure.Usagef("setting indexes, of log %s: %w", l.URL, err)
		}
		w.Repositories = append(w.Repositories, monitor.Repository{Suite: x.Suite, Index: x.Name, Source: source, File: file})
	}
	return w, nil
}
