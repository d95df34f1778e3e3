// Package logwatch runs a monitor, which checks the log from outside and raises alarms, or
// a witness, which cosigns the log's checkpoints. It implements reprosign log monitor and
// reprosign witness. It keeps configuration and process handling out of the packages
// monitor and witness, which other programs import.
package logwatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/monitor"
)

// DefaultMonitor returns the default settings.
func DefaultMonitor() settings.Monitor {
	s := settings.Monitor{Every: config.Duration(monitor.DefaultEvery), Log: settings.DefaultLog}
	s.Patience.Unreachable = config.Duration(monitor.DefaultUnreachable)
	s.Patience.Evidence = config.Duration(monitor.DefaultEvidence)
	s.Patience.HSM = config.Duration(monitor.DefaultDevice)
	s.Patience.Expiry = config.Duration(monitor.DefaultExpiry)
	return s
}

// RunMonitor watches the logs until ctx ends.
func RunMonitor(ctx context.Context, s settings.Monitor) error {
	c, p, err := prepareMonitor(s, s.Metrics)
	if err != nil {
		return err
	}
	return p.Run(ctx, func(ctx context.Context, ready func()) error {
		m, err := monitor.New(c)
		if err != nil {
			return err
		}
		p.Measure(m)
		ctx, cancel := context.WithCancel(ctx)
		var reporting sync.WaitGroup
		defer reporting.Wait()
		defer cancel()
		if s.NATS.URL != "" {
			reporting.Go(func() { reportAlarms(ctx, s, p.Log) })
		}
		ready()
		return errors.Join(m.Run(ctx), m.Close())
	})
}

// MonitorOnce checks each log once, and passes the result to report. Then it returns
// [failure.Alarm] if there is an alarm, or else [failure.Unavailable] if something could not be read.
func MonitorOnce(ctx context.Context, s settings.Monitor, report func(monitor.Pass) error) (err error) {
	c, _, err := prepareMonitor(s, "")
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
		"anything unreachable was not checked; check the address and the network, and run the command again")
}

// CheckMonitor reports to c whether a monitor could start with s. For each log, it tries to
// read the checkpoint, the metrics of the first signer, and the watched indexes.
func CheckMonitor(ctx context.Context, c *daemon.Checkup, s settings.Monitor) {
	m, err := monitorConfig(s)
	if !c.Report("settings", "complete", err) {
		return
	}
	c.Directory("state", s.State)
	read := func(what string, source monitor.Source, file string) {
		readCtx, cancel := context.WithTimeout(ctx, daemon.CheckTime)
		defer cancel()
		_, err := source.Get(readCtx, file, attest.MaxIndex)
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

// prepareMonitor returns the monitor's configuration, and a program that serves metrics at
// metricsAddress, unless that is empty.
func prepareMonitor(s settings.Monitor, metricsAddress string) (monitor.Config, *daemon.Program, error) {
	c, err := monitorConfig(s)
	if err != nil {
		return c, nil, err
	}
	p, err := daemon.New(s.Log, metricsAddress)
	if err != nil {
		return c, nil, err
	}
	c.Logger = p.Log
	return c, p, nil
}

func monitorConfig(s settings.Monitor) (monitor.Config, error) {
	c := monitor.Config{
		Dir: s.State, Every: time.Duration(s.Every),
		Patience: monitor.Patience{
			Unreachable: time.Duration(s.Patience.Unreachable), Evidence: time.Duration(s.Patience.Evidence),
			Device: time.Duration(s.Patience.HSM), Expiry: time.Duration(s.Patience.Expiry), Stale: time.Duration(s.Patience.Stale),
		},
	}
	switch {
	case s.State == "":
		return c, failure.Usagef("setting state is missing; pass --state DIR, a directory for the state of the monitor")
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
		l.Trust = cmp.Or(l.Trust, s.Trust)
		l.MaxSerial = cmp.Or(l.MaxSerial, s.MaxSerial)
		l.HSMCount = cmp.Or(l.HSMCount, s.HSMCount)
		w, err := openWatched(l)
		if err != nil {
			return c, err
		}
		c.Logs = append(c.Logs, w)
	}
	return c, nil
}

// namedSource is a [monitor.Source] with a fixed name. The monitor finds a log's stored
// state by the source's String, so with a name the state survives a change of the URL.
type namedSource struct {
	monitor.Source

	name string
}

// String implements [monitor.Source].
func (s namedSource) String() string { return s.name }

func sourceOf(l settings.WatchedLog) (monitor.Source, error) {
	source, err := monitor.Open(l.URL)
	if err != nil || l.Name == "" {
		return source, err
	}
	return namedSource{source, l.Name}, nil
}

func openWatched(l settings.WatchedLog) (monitor.Watched, error) {
	var w monitor.Watched
	if l.MaxSerial < 0 {
		return w, failure.Usagef("setting max_serial is %d, must be 0 or a serial", l.MaxSerial)
	}
	w.MaxSerial = uint64(l.MaxSerial)
	if l.Trust == "" {
		return w, failure.Advise(failure.Usagef("no trust file for %s", l.URL), "pass --trust FILE: the signed policy that you got from the admins")
	}
	var err error
	if w.Trust, err = verify.ReadTrust(l.Trust); err != nil {
		return w, err
	}
	if w.Source, err = sourceOf(l); err != nil {
		return w, failure.New(failure.Usage, err)
	}
	// HSMCount lists the metrics URLs of the signers, which report how many signatures the
	// HSM has made. The monitor takes the first signer as Device, and the rest as
	// FurtherSigners.
	for _, url := range strings.FieldsFunc(l.HSMCount, func(c rune) bool { return c == ',' || c == ' ' }) {
		signer, err := monitor.Open(strings.TrimSuffix(url, "/metrics"))
		if err != nil {
			return w, failure.Usagef("setting hsm_count: %w", err)
		}
		if w.Device == nil {
			w.Device = signer
		} else {
			w.FurtherSigners = append(w.FurtherSigners, signer)
		}
	}
	for _, x := range l.Indexes {
		r, err := openRepository(x)
		if err != nil {
			return w, failure.Usagef("setting indexes, of log %s: %w", l.URL, err)
		}
		w.Repositories = append(w.Repositories, r)
	}
	return w, nil
}

func openRepository(x settings.WatchedIndex) (r monitor.Repository, err error) {
	folder, file := path.Split(x.URL)
	r = monitor.Repository{Suite: x.Suite, Index: x.Name, File: file}
	r.Source, err = monitor.Open(folder)
	if err != nil {
		return r, err
	}
	if x.Suite == "" || x.Name == "" || file == "" {
		return r, errors.New("suite, name and the URL of the index file are required")
	}
	// For an rpm repository, the monitor also reads packages, whose paths are relative to
	// the parent of repodata.
	if root, isForRPM := strings.CutSuffix(x.URL, "repodata/repomd.xml"); isForRPM {
		r.Root, err = monitor.Open(cmp.Or(root, "."))
	}
	return r, err
}
