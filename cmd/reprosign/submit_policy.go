package main

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/operate/setup"
	"github.com/reprosign/reprosign/internal/service/health"
)

// submitPolicy submits a policy without knowing what it changes.
func (a *app) submitPolicy(ctx context.Context, file, output string) error {
	err := a.sendPolicy(ctx, file, output)
	if err == nil && output == "text" {
		a.hintSeparateBus()
	}
	return err
}

// tryPolicy shows what submitPolicy would change.
func (a *app) tryPolicy(ctx context.Context, file, output string) error {
	return a.withResult(output, func() (any, error) {
		current, next, err := a.admin().TryPolicy(ctx, file, a.settings.Name)
		if err != nil {
			return nil, err
		}
		return a.reportDryRun(current, next), nil
	})
}

// hintSeparateBus says nothing where the coordinator is known to run the bus itself.
func (a *app) hintSeparateBus() {
	if settings, _ := a.configFile(); setup.DirOfSettings(settings) == "" {
		a.hint("if the bus is a separate server and parties changed, nats-config prints its new configuration")
	}
}

func (a *app) sendPolicy(ctx context.Context, file, output string) error {
	if err := oneOf("output", output, "text", "json"); err != nil {
		return err
	}
	client := a.admin()
	client.Connect = func(ctx context.Context) (*bus.Conn, error) {
		conn, err := a.connect(ctx)
		if err == nil {
			query.WatchHealth(ctx, conn, func(f health.Finding) {
				if !f.FromPolicy() { // these are about the policy that is being replaced
					a.printWarning(f)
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
			a.printWarning(f)
		}
	}
	if output == "json" {
		return a.printJSON(submitDocument{Schema: schemaSubmit, Policy: p.Digest})
	}
	a.print("%v", p.Digest)
	a.hint("policy %d is accepted", p.Serial)
	return nil
}
