package main

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/health"
	"github.com/reprosign/reprosign/internal/query"
)

func (a *app) submitPolicy(ctx context.Context, file, output string) error {
	if err := oneOf("output", output, "text", "json"); err != nil {
		return err
	}
	client := a.admin()
	client.Connect = func(ctx context.Context) (*bus.Conn, error) {
		conn, err := a.connect(ctx)
		if err == nil {
			query.WatchHealth(ctx, conn, func(f health.Finding) {
				if !f.FromPolicy() { // these are about the policy that is being replaced
					a.warnOf(f)
				}
			})()
		}
		return conn, err
	}
	p, err := client.SubmitPolicy(ctx, file, a.settings.Name)
	if err != nil {
		return err
	}
	for _, f := range health.OfPolicy(&p.Policy, time.Now()) {
		if f.ForEverybody() {
			a.warnOf(f)
		}
	}
	if output == "json" {
		return a.printJSON(submitDocument{Schema: schemaSubmit, Policy: p.Digest})
	}
	a.print("%v", p.Digest)
	a.hint("policy %d is accepted; if parties changed, nats-config prints the new configuration of the bus", p.Serial)
	return nil
}
