package main

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/internal/health"
)

func (a *app) submitPolicy(ctx context.Context, file, output string) error {
	if err := oneOf("output", output, "text", "json"); err != nil {
		return err
	}
	p, err := a.admin().SubmitPolicy(ctx, file, a.settings.Name)
	if err != nil {
		return err
	}
	// Not the coordinator's findings: they may still be those of the policy before.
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
