package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/rebuilder/compare"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

const (
	// autoDiffoscope is the default of the setting diffoscope.program. diffoscope explains
	// how two builds of a file differ. With this value, the rebuilder runs it if it is
	// usable, and otherwise works without it.
	autoDiffoscope = "auto"
	// comparePollInterval is short, because a publisher may be waiting for the comparison.
	comparePollInterval = 2 * time.Second
)

// diffoscopeProgram returns the path of diffoscope, or "" if it is disabled. The automatic
// search does not use $PATH, which may name directories that the sandbox does not have.
func diffoscopeProgram(s settings.Rebuilder) string {
	if s.Diffoscope.Program != autoDiffoscope {
		return s.Diffoscope.Program
	}
	const local = "/usr/local/bin/diffoscope"
	if _, err := os.Stat(local); err == nil {
		return local
	}
	return "/usr/bin/diffoscope"
}

// comparerConfig returns the settings of the worker that runs diffoscope.
func comparerConfig(s settings.Rebuilder, box *sandbox.Sandbox) compare.Config {
	return compare.Config{
		Rebuilder: s.Name, Sandbox: box, Program: diffoscopeProgram(s), Pause: comparePollInterval,
		Timeout: time.Duration(s.Diffoscope.Timeout), Memory: uint64(s.Diffoscope.Memory) << 30,
	}
}

// newComparer returns a function that serves the coordinators' requests to compare files,
// until its context ends. If diffoscope is disabled, that function returns at once.
//
// An unusable diffoscope is an error unless the setting is autoDiffoscope. With that
// setting, the function waits until diffoscope becomes usable.
func newComparer(s settings.Rebuilder, box *sandbox.Sandbox, conn *bus.Conn, p *daemon.Program) (func(context.Context) error, error) {
	if s.Diffoscope.Program == "" {
		return func(context.Context) error { return nil }, nil
	}
	newWorker := func() (*compare.Worker, error) {
		c := comparerConfig(s, box)
		c.Bus = conn
		c.Log = p.Log
		c.StateFile = filepath.Join(s.Spool, "comparison.json")
		worker, err := compare.New(c)
		if err == nil {
			p.Measure(worker)
		}
		return worker, err
	}
	worker, err := newWorker()
	if err == nil {
		return worker.Run, nil
	}
	if s.Diffoscope.Program != autoDiffoscope {
		return nil, fmt.Errorf("setting diffoscope: %w", err)
	}
	return func(ctx context.Context) error {
		p.Log.InfoContext(ctx, "this rebuilder does not compare files that differ", slog.Any("reason", err))
		for retry.Sleep(ctx, comparePollInterval) == nil { // diffoscope may be installed while the rebuilder runs
			if worker, err := newWorker(); err == nil {
				return worker.Run(ctx)
			}
		}
		return nil
	}, nil
}

// checkDiffoscope reports to c whether this rebuilder can compare files. With the default
// setting, an unusable diffoscope is not an error.
func checkDiffoscope(c *daemon.Checkup, s settings.Rebuilder, box *sandbox.Sandbox) {
	detail := diffoscopeProgram(s)
	if detail == "" {
		c.Report("diffoscope", "disabled; set diffoscope.program to auto to compare files that differ", nil)
		return
	}
	_, err := compare.New(comparerConfig(s, box))
	if err != nil && s.Diffoscope.Program == autoDiffoscope {
		detail, err = "not used: "+err.Error(), nil
	}
	c.Report("diffoscope", detail, err)
}
