package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
)

func (a *app) policyCommand() *cobra.Command {
	return group("policy", "Write, check, sign and show policies",
		a.policyNewCommand(), a.policyEditCommand(), a.policyCheckCommand(), a.policySignCommand(), a.policyShowCommand())
}

// draft is a policy as it is on a file: typed, or in an envelope with the
// signatures that it has so far.
type draft struct {
	policy.Policy

	envelope *attest.Envelope // nil while it is YAML
}

// readPolicy reads a policy in either form. It verifies no signature.
func readPolicy(path string) (draft, error) {
	const most = 2 * attest.MaxEnvelope // it may be indented
	data, err := config.ReadText(path, most)
	if err != nil {
		return draft{}, err
	}
	if !bytes.HasPrefix(bytes.TrimSpace(data), []byte("{")) {
		p, err := policy.ParseYAML(data)
		if err != nil {
			return draft{}, fmt.Errorf("%s: %w", path, err)
		}
		return draft{Policy: p}, nil
	}
	var e *attest.Envelope
	if data, err = config.CanonicalJSON(data); err == nil {
		e, err = attest.ParseEnvelope(data)
	}
	if err == nil && e.PayloadType != attest.PolicyType {
		err = errors.New("the envelope holds no policy")
	}
	var p policy.Policy
	if err == nil {
		p, err = policy.Parse(e.Payload)
	}
	if err != nil {
		return draft{}, fmt.Errorf("%s: %w", path, err)
	}
	return draft{p, e}, nil
}

// readSigned reads a policy that enough of its own admins signed.
func readSigned(path, flag string) (*policy.Version, error) {
	p, err := readPolicy(path)
	if err != nil {
		return nil, err
	}
	if p.envelope == nil {
		return nil, failure.Advise(failure.Usagef("%s: %s is not signed", flag, path), "use reprosign policy sign")
	}
	chain, err := policy.Pin(p.envelope)
	if err != nil {
		return nil, failure.Advise(fmt.Errorf("%s: %w", path, err), "reprosign policy check %s shows whose signatures are missing", path)
	}
	return chain.Newest(), nil
}

func (a *app) policyShowCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "show ENVELOPE",
		Short: "Print a signed policy as YAML or JSON",
		Long: `Print a signed policy in YAML, as admins write it, or in canonical JSON, which is what they sign. Signatures are not
verified; use reprosign policy check for that.`,
		Example: `  reprosign policy show policy.json
  reprosign policy show policy.json -o json | sha256sum`,
		Args: cobra.ExactArgs(1),
		RunE: a.do(func(_ context.Context, args []string) error {
			if err := oneOf("output", output, "yaml", "json"); err != nil {
				return err
			}
			p, err := readPolicy(args[0])
			if err != nil {
				return err
			}
			text, err := p.YAML()
			if output == "json" {
				text, err = p.Encode()
			}
			if err != nil {
				return err
			}
			_, err = a.stdout.Write(text)
			return err
		}),
	}
	outputFlag(cmd, &output, "yaml", "json")
	return cmd
}

// missing says whose signatures under e are there and how many are not yet.
type missing struct {
	signed []string // admins that signed
	idle   []string // admins that did not
	count  int      // further signatures needed
}

func missingOf(admins policy.Admins, e *attest.Envelope) missing {
	var m missing
	signed := map[string]bool{}
	if e != nil {
		for _, k := range e.SignedBy(admins.Keys) {
			signed[k.Name()] = true
		}
	}
	for _, k := range admins.Keys {
		if signed[k.Name()] {
			m.signed = append(m.signed, k.Name())
		} else {
			m.idle = append(m.idle, k.Name())
		}
	}
	m.count = max(0, admins.Threshold-len(m.signed))
	return m
}

// serialOf returns the serial of a policy in an envelope.
func serialOf(e *attest.Envelope) (uint64, error) {
	p, err := policy.Parse(e.Payload)
	return p.Serial, err
}

// newestPolicy walks from the pinned policy to the newest one that the
// coordinator has.
func (a *app) newestPolicy(ctx context.Context, conn *bus.Conn) (*policy.Version, error) {
	trust, err := a.trust()
	if err != nil {
		return nil, err
	}
	chain, err := policy.Pin(trust.Policy)
	if err != nil {
		return nil, err
	}
	reply, err := conn.Policies(ctx, bus.PolicyRequest{After: chain.Newest().Serial})
	if err != nil {
		return nil, err
	}
	for _, e := range reply.Policies {
		if err := chain.Add(e); err != nil {
			return nil, err
		}
	}
	return chain.Newest(), nil
}
