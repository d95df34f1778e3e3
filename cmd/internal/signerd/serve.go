// Package signerd implements reprosign-signer. It connects package signer to a device, the
// bus, and the files named in the settings.
//
// It is below cmd because only programs may choose among the device drivers.
package signerd

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
	"github.com/reprosign/reprosign/signer/revocations"
)

// Serve runs a signer with the settings s until ctx is done. It periodically reloads the
// settings from the given source, to pick up changed certificates.
func Serve(ctx context.Context, s settings.Signer, from config.Source) error {
	if err := checkRequired(s); err != nil {
		return err
	}
	deviceKind, err := configuredDevice(s)
	if err != nil {
		return err
	}
	p, err := daemon.New(s.Log, s.Listen)
	if err != nil {
		return err
	}
	trust, err := config.LoadPolicy(s.Policy)
	if err != nil {
		return err
	}
	statementKey, err := config.LoadKey(s.Key, s.Name)
	if err != nil {
		return err
	}
	var linkKey attest.SigningKey
	if s.LinkKey != "" {
		linkKey, err = config.LoadKey(s.LinkKey, s.Name)
		if err != nil {
			return err
		}
	}
	file := watchSettings(from)
	connect := p.Bus(bus.RoleSigner, s.Name)
	// Declare the readiness checks now. Each is supplied below, when its component exists.
	logReady := p.Expect("log")
	deviceReady := p.Expect("hsm")
	return p.Run(ctx, func(ctx context.Context, ready func()) error {
		// Open the device, the bus and the signer's state, and create the signer from them.
		device, err := openDevice(s, p.Log)
		if err != nil {
			return err
		}
		defer device.Close()
		if counted, ok := device.(daemon.Measured); ok {
			p.Measure(counted)
		}
		deviceReady(checkDevice(device, s.Certificates))
		conn, err := connect(ctx, s.NATS)
		if err != nil {
			return err
		}
		defer conn.Close()
		// A promise is the record on disk that prevents a second signature over the same
		// bytes. If the ledger, the signer's verified copy of the log, already exists, the
		// promises must exist too.
		ledgerExists, err := ledger.Begun(s.State)
		if err != nil {
			return err
		}
		promises, err := promise.Open(promise.Config{Directory: s.State, Used: ledgerExists, Log: p.Log})
		if err != nil {
			return err
		}
		defer promises.Close()
		logCopy, err := ledger.Open(ledger.Config{Directory: s.State, Trust: trust, NextLog: s.NextLog, Reader: ledger.OverBus(conn), Log: p.Log})
		if err != nil {
			return err
		}
		defer logCopy.Close()
		logReady(logCopy.Ready)
		service, err := signer.New(signer.Config{
			Trust: trust, Ledger: logCopy, Promises: promises, State: s.State, Files: conn, Key: statementKey, LinkKey: linkKey, Now: time.Now, Log: p.Log,
			ShortRPMSignaturesFrom: attest.Time(s.ShortRPMSignaturesFrom),
		})
		if err != nil {
			return err
		}
		logCopy.Observe(service)

		// Create the components around the signer: the metrics of the device's signature
		// counts, the loader of certificates, and the health checks.
		state := signingkey.State(s.State)
		counts := newDeviceCounts(ctx, device, state, file.deviceReplaced, p.Log)
		if !deviceKind.Counts {
			counts.markUncounted(keyUses(s))
		}
		p.Measure(service, logCopy, promises, counts)
		waiting := &waitingSigner{Signer: service}
		certificates := loader{from: from, state: state, device: device, replaceInSigner: service.Replace, holdSecureBoot: service.HoldSecureBoot, counts: counts, waiting: waiting, log: p.Log}
		examiner := newExaminer(s, file, statementKey.VerifierKey, device, logCopy, service)
		// The carrier submits the revocations in the signer's files to the log. Prepare
		// copies the ledger's revocations into these files, and must precede logCopy.Run.
		carrier := revocations.Carrier{Keys: currentKeys(file, keyUses(s).OpenPGP), State: state, Ledger: logCopy, Send: conn.LogRevocation, Log: p.Log}
		carrier.Prepare(ctx)

		// Start the background tasks. The first one that fails stops the others.
		group, ctx := errgroup.WithContext(ctx)
		group.Go(func() error { return carrier.Run(ctx) })
		// The signer starts serving requests when it has loaded its certificates, or
		// earlier if it must wait for the device. In that case waitingSigner returns the
		// device's fault to each caller.
		startAnswering := sync.OnceFunc(func() {
			p.Diagnose(examiner.Findings)
			group.Go(func() error { return logCopy.Run(ctx) })
			// While checkReady fails, this signer declines requests, so that they go to
			// another signer if there is one.
			group.Go(func() error { return conn.WatchAbility(ctx, examiner.checkReady) })
			// Tell the coordinator about names and withdrawals that a restore of the log lost.
			group.Go(func() error { return logCopy.KeepReportingLost(ctx, conn.ReportLost) })
			group.Go(func() error { return promises.Watch(ctx) })
			group.Go(func() error { return conn.KeepReporting(ctx, health.ThisInstance(s.Listen), examiner.report) })
			answering := bus.WithRevocations(bus.WithHealth(waiting, examiner.report), examiner.revocations)
			group.Go(func() error { return conn.ServeSigner(ctx, bus.WithCertificates(answering, service.Encoded)) })
		})
		group.Go(func() error {
			err := awaitDevice(ctx, device, s.Certificates[0].Key, p.Log, func(reason error) {
				waiting.startWaiting(reason)
				startAnswering()
			})
			if err != nil {
				return err
			}
			// A certificate that fails to load does not stop the signer. report logs the error,
			// and decides whether waitingSigner refuses requests from now on.
			certificates.report(ctx, certificates.loadAll(ctx, s))
			startAnswering()
			p.Log.InfoContext(ctx, "signer ready", slog.Uint64("policy", trust.Newest().Serial), slog.Int("certificates", len(certificates.loadedDigests)))
			ready()
			return certificates.watch(ctx)
		})
		return group.Wait()
	})
}

// isTemporary reports whether the device error err may clear without a restart, by itself
// or after an operator has attended to the device.
func isTemporary(err error) bool {
	return errors.Is(err, key.ErrUnavailable) || errors.Is(err, key.ErrLocked) || errors.Is(err, key.ErrThrottled) ||
		errors.Is(err, key.ErrUnauthorized) || errors.Is(err, context.DeadlineExceeded)
}

// awaitDevice waits while the device is unreachable, is not operational or refuses the credentials. It
// tests the device by opening a key, which need not exist. It calls onWait with each new reason, and
// returns an error only if ctx ends.
func awaitDevice(ctx context.Context, device key.Device, keyID string, log *slog.Logger, onWait func(reason error)) error {
	lastLogged := ""
	pauses := retry.Pauses{First: maxDeviceBackoff, Longest: maxDeviceBackoff}
	for {
		_, err := device.Open(ctx, keyID)
		if !isTemporary(err) {
			return ctx.Err()
		}
		if reason := err.Error(); reason != lastLogged {
			log.WarnContext(ctx, "waiting for the device", slog.Any("reason", err))
			onWait(err)
			lastLogged = reason
		}
		if err := pauses.Wait(ctx); err != nil {
			return err
		}
	}
}

// waitingSigner wraps a signer that may have started without its device. Such a signer has
// loaded no certificate yet, and would refuse requests for that reason. waitingSigner
// returns the device's fault instead. It still lets the signer decide about releases, so
// that they do not miss their deadlines.
type waitingSigner struct {
	bus.Signer

	// refusal is the error that requests get while the signer waits for its device, and nil
	// otherwise.
	refusal atomic.Pointer[bus.Error]
}

func (w *waitingSigner) startWaiting(reason error) {
	w.refusal.Store(bus.Errorf(bus.KindUnavailable, "%s", deviceFault(reason)))
}

func (w *waitingSigner) stopWaiting() { w.refusal.Store(nil) }

func (w *waitingSigner) unlessWaiting(answer func() bus.SignReply) bus.SignReply {
	if refusal := w.refusal.Load(); refusal != nil {
		return bus.SignReply{Error: refusal}
	}
	return answer()
}

// Sign implements [bus.Signer].
func (w *waitingSigner) Sign(ctx context.Context, q bus.SignRequest) bus.SignReply {
	return w.unlessWaiting(func() bus.SignReply { return w.Signer.Sign(ctx, q) })
}

// CheckIndex implements [bus.Signer].
func (w *waitingSigner) CheckIndex(ctx context.Context, request *attest.Envelope) bus.SignReply {
	return w.unlessWaiting(func() bus.SignReply { return w.Signer.CheckIndex(ctx, request) })
}

// DecideIndex implements [bus.Signer].
func (w *waitingSigner) DecideIndex(ctx context.Context, request *attest.Envelope) bus.SignReply {
	return w.unlessWaiting(func() bus.SignReply { return w.Signer.DecideIndex(ctx, request) })
}

// SignIndex implements [bus.Signer].
func (w *waitingSigner) SignIndex(ctx context.Context, request *attest.Envelope, decision attest.Digest) bus.SignReply {
	return w.unlessWaiting(func() bus.SignReply { return w.Signer.SignIndex(ctx, request, decision) })
}

// DecideApproved implements [bus.Signer].
func (w *waitingSigner) DecideApproved(ctx context.Context, approval *attest.Envelope, state attest.State) bus.SignReply {
	return w.unlessWaiting(func() bus.SignReply { return w.Signer.DecideApproved(ctx, approval, state) })
}

// SignApproved implements [bus.Signer].
func (w *waitingSigner) SignApproved(ctx context.Context, decision *attest.Envelope, state attest.State) bus.SignReply {
	return w.unlessWaiting(func() bus.SignReply { return w.Signer.SignApproved(ctx, decision, state) })
}
