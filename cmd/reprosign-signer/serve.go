package main

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/program"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
)

// keyUses returns the tables of both kinds.
func keyUses(s settings.Signer) signingkey.Uses {
	var u signingkey.Uses
	for _, c := range s.Certificates {
		u.OpenPGP = append(u.OpenPGP, signingkey.Key{File: c.File, ID: c.Key})
	}
	for _, c := range s.SecureBoot {
		u.SecureBoot = append(u.SecureBoot, signingkey.Key{File: c.File, ID: c.Key})
	}
	return u
}

// readRevocations returns all that the signer's files have now.
func readRevocations(s settings.Signer) openpgp.Revocations {
	return signingkey.Revocations(keyUses(s).OpenPGP, signingkey.State(s.State))
}

func defaults() settings.Signer {
	var s settings.Signer
	s.Log = settings.DefaultLog
	s.NetHSM.Workers = 2
	return s
}

func newCommand(environ []string) *cobra.Command {
	var cmd *cobra.Command
	run := func(ctx context.Context, s settings.Signer) error {
		return serve(ctx, s, config.Source{File: cmd.Flag("config").Value.String()})
	}
	cmd = program.Command(environ, "reprosign-signer", "Decide which releases may be signed, and have the HSM sign them", defaults(), run)
	cmd.AddCommand(checkCommand(environ), certifyCommand(environ), certifySecureBootCommand(environ), importCommand(environ), keyCommand(environ))
	return cmd
}

func serve(ctx context.Context, s settings.Signer, from config.Source) error {
	if err := checkRequired(s); err != nil {
		return err
	}
	p, err := program.New(s.Log, s.Listen)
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
		if linkKey, err = config.LoadKey(s.LinkKey, s.Name); err != nil {
			return err
		}
	}
	file := watchSettings(from)
	connect, following, signing := p.Bus(bus.RoleSigner, s.Name), p.Expect("log"), p.Expect("hsm")
	return p.Run(ctx, func(ctx context.Context, ready func()) error {
		device, err := openDevice(s, p.Log)
		if err != nil {
			return err
		}
		defer device.Close()
		if counted, ok := device.(program.Measured); ok {
			p.Measure(counted)
		}
		signing(checkDevice(device, s.Certificates))
		conn, err := connect(ctx, s.NATS)
		if err != nil {
			return err
		}
		defer conn.Close()
		used, err := ledger.Begun(s.State)
		if err != nil {
			return err
		}
		book, err := promise.Open(promise.Config{Directory: s.State, Used: used, Log: p.Log})
		if err != nil {
			return err
		}
		defer book.Close()
		memory, err := ledger.Open(ledger.Config{Directory: s.State, Trust: trust, NextLog: s.NextLog, Reader: ledger.OverBus(conn), Log: p.Log})
		if err != nil {
			return err
		}
		defer memory.Close()
		following(memory.Ready)
		service, err := signer.New(signer.Config{
			Trust: trust, Ledger: memory, Promises: book, State: s.State, Files: conn, Key: statementKey, LinkKey: linkKey, Now: time.Now, Log: p.Log,
		})
		if err != nil {
			return err
		}
		state := signingkey.State(s.State)
		counts := newDeviceCounts(ctx, device, state, file.deviceReplaced, p.Log)
		if !deviceHasCount(s) {
			counts.withoutCount(keyUses(s))
		}
		p.Measure(service, memory, book, counts)
		waiting := &waitingSigner{Signer: service}
		certificates := loader{from: from, state: state, device: device, replace: service.Replace, holdSecureBoot: service.HoldSecureBoot, counts: counts, waiting: waiting, log: p.Log}
		examiner := newExaminer(s, file, statementKey.VerifierKey, device, memory, service)
		group, ctx := errgroup.WithContext(ctx)
		answer := sync.OnceFunc(func() {
			p.Diagnose(examiner.Findings)
			group.Go(func() error { return memory.Run(ctx) })
			group.Go(func() error { return book.Watch(ctx) })
			answering := bus.WithRevocations(bus.WithHealth(waiting, examiner.report), examiner.revocations)
			group.Go(func() error { return conn.ServeSigner(ctx, answering) })
		})
		group.Go(func() error {
			err := awaitDevice(ctx, device, s.Certificates[0].Key, p.Log, func(reason error) {
				waiting.waitFor(reason)
				answer()
			})
			if err != nil {
				return err
			}
			certificates.report(ctx, certificates.loadAll(ctx, s))
			answer()
			p.Log.InfoContext(ctx, "signer ready", slog.Uint64("policy", trust.Newest().Serial), slog.Int("certificates", len(certificates.loaded)))
			ready()
			return certificates.watch(ctx)
		})
		return group.Wait()
	})
}
