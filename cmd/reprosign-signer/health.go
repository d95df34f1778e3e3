package main

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/health"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/ledger"
)

// examiner finds out what keeps the signer from signing, or will.
type examiner struct {
	*health.Recent

	settings settings
	from     config.Source
	device   key.Device
	memory   *ledger.Ledger
	service  *signer.Signer

	checkpoint atomic.Pointer[[]byte] // the newest that the ledger has verified
}

func newExaminer(s settings, from config.Source, device key.Device, memory *ledger.Ledger, service *signer.Signer) *examiner {
	e := &examiner{settings: s, from: from, device: device, memory: memory, service: service}
	e.Recent = health.NewRecent(e.examine)
	return e
}

// report answers a coordinator.
func (e *examiner) report(ctx context.Context) bus.Health {
	h := bus.Health{Findings: health.WithoutDetails(e.Findings(ctx))}
	if checkpoint := e.checkpoint.Load(); checkpoint != nil {
		h.Checkpoint = *checkpoint
	}
	return h
}

func (e *examiner) examine(ctx context.Context) []health.Finding {
	findings := []health.Finding{e.examineLog(ctx), health.OfDisk(health.SignerDisk, e.settings.State)}
	held, keys, unreadable := e.certificates()
	// A signer that has halted, or is still reading the log, may not know the newest policy.
	checkpoint, newest, err := e.memory.Verified(ctx)
	if err == nil {
		e.checkpoint.Store(&checkpoint)
	}
	if now := time.Now(); err == nil && findings[0].Level == health.OK {
		findings = slices.Concat(findings, health.OfPolicy(&newest.Policy, now), health.OfCertificates(&newest.Policy, held, now))
	}
	return health.Merge(findings, unreadable, []health.Finding{e.examineDevice(ctx, keys)})
}

// examineLog reads the log now. An idle ledger would notice an old database only when its
// question for new entries times out.
func (e *examiner) examineLog(ctx context.Context) health.Finding {
	const patience = 5 * time.Second // the device needs its share of the time
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err := e.memory.Ask(ctx, 0, nil, func(ledger.View) error { return nil })
	halted := e.memory.Ready(ctx)
	f := health.Finding{Level: health.Stopped, Topic: health.Signer}
	switch {
	case errors.Is(halted, ledger.ErrShrunk):
		f = health.Forked("the signer has verified more entries than the database has")
		f.Detail = halted.Error()
	case errors.Is(halted, ledger.ErrForked):
		f = health.Forked("the signer has verified other entries than the database has")
		f.Detail = halted.Error()
	case halted != nil:
		f.Text, f.Detail = "the signer has halted", halted.Error()
		f.Advice = "its /readyz names the reason; docs/operate/troubleshooting.md, \"The signer has halted\", says what to do"
	case err != nil:
		// It passes by itself, or another finding has the cause.
		f.Topic, f.Name, f.Text, f.Detail = health.Process, "signer", "the signer has not read the whole log", err.Error()
	default:
		f.Level, f.Text = health.OK, "the signer has read the whole log"
	}
	return f
}

// certificates returns those that the signer holds or knows to be revoked, the settings of the
// former, and findings about files that cannot be read.
func (e *examiner) certificates() (held []health.Held, keys []certificate, unreadable []health.Finding) {
	configured := e.settings.Certificates
	if s, err := config.Load(e.from, defaults()); err == nil { // else the signer has logged why
		configured = s.Certificates
	}
	for _, c := range e.service.Held() {
		held = append(held, health.Held{Certificate: c})
	}
	for _, c := range configured {
		read, problems := health.ReadCertificates([]string{c.File})
		unreadable = append(unreadable, problems...)
		for _, file := range read {
			i := slices.IndexFunc(held, func(h health.Held) bool { return h.Fingerprint() == file.Fingerprint() })
			switch {
			case i >= 0:
				held[i].File, keys = c.File, append(keys, c)
			case file.Revoked:
				held = append(held, file)
			}
		}
	}
	return held, keys, unreadable
}

func (e *examiner) examineDevice(ctx context.Context, keys []certificate) health.Finding {
	if err := checkDevice(e.device, keys)(ctx); err != nil {
		return health.Finding{
			Level: health.Stopped, Topic: health.Device, Text: "the signing device is unavailable", Detail: err.Error(),
			Advice: "docs/operate/troubleshooting.md, \"The HSM does not sign\", says what to do; signing then continues by itself",
		}
	}
	return health.Finding{Level: health.OK, Topic: health.Device, Text: "the signing device answers"}
}
