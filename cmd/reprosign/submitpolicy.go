package main

import (
	"context"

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
	c := a.newClient()
	if err := a.connectClient(ctx, c, false); err != nil {
		return err
	}
	defer c.Conn.Close()
	if changes, err := logkey.ChangedBy(ctx, c.Conn, p.Policy); err != nil {
		return err
	} else if changes {
		return failure.Advise(failure.Usagef("policy %d changes the log's key: what is decided and not signed would be lost", p.Serial),
			"use reprosign log switch --next %s", file)
	}
	if err := c.SubmitPolicy(ctx, p.envelope); err != nil {
		return err
	}
	if output == "json" {
		return a.printJSON(submitDocument{Schema: schemaSubmit, Policy: p.envelope.Digest()})
	}
	a.print("%v", p.envelope.Digest())
	a.hint("policy %d is accepted; if parties changed, nats-config prints the new configuration of the bus", p.Serial)
	return nil
}
