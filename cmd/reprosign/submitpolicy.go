package main

import (
	"context"
	"fmt"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/logkey"
)

func (a *app) submitPolicy(ctx context.Context, file, output string) error {
	if err := oneOf("output", output, "text", "json"); err != nil {
		return err
	}
	p, err := readPolicy(file)
	if err != nil {
		return err
	}
	if p.envelope == nil {
		return failure.Usagef("%s is not signed; use reprosign policy sign", file)
	}
	if _, err := policy.Pin(p.envelope); err != nil {
		return failure.Advise(err, "reprosign policy check %s shows whose signatures are missing", file)
	}
	conn, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	if changes, err := logkey.ChangedBy(ctx, conn, p.Policy); err != nil {
		return err
	} else if changes {
		return failure.Advise(failure.Usagef("policy %d changes the log's key: what is decided and not signed would be lost", p.Serial),
			"use reprosign log switch --next %s", file)
	}
	accepted, err := conn.SubmitPolicy(ctx, a.settings.Name, p.envelope)
	if err != nil {
		return submitFailed(err)
	}
	if accepted != p.envelope.Digest() {
		return fmt.Errorf("the coordinator accepted policy %v, submitted was %v", accepted, p.envelope.Digest())
	}
	if output == "json" {
		return a.printJSON(submitDocument{Schema: schemaSubmit, Policy: accepted})
	}
	a.print("%v", accepted)
	a.hint("policy %d is accepted; if parties changed, nats-config prints the new configuration of the bus", p.Serial)
	return nil
}
