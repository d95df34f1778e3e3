package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/program"
	"github.com/reprosign/reprosign/internal/userfile"
	"github.com/reprosign/reprosign/internal/words"
)

// approving is what the flags say of an approval, which several admins sign.
type approving struct {
	reason string
	keys   []string
	out    string
	force  bool
	output string
}

func (w *approving) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&w.reason, "reason", "", "the reason, which is public")
	cmd.Flags().StringArrayVar(&w.keys, "key", nil, "file with an admin's key; may be given several times")
	cmd.Flags().StringVar(&w.out, "out", "", "file for the approval if signatures are still missing (default standard output)")
	cmd.Flags().BoolVar(&w.force, "force", false, "replace the file if it exists")
	outputFlag(cmd, &w.output, "text", "json")
	program.Require(cmd, "key")
}

// approvalDocument is an approval that was accepted, for programs.
type approvalDocument struct {
	Schema   string              `json:"schema"`
	Approval attest.Digest       `json:"approval"`
	Kind     attest.ApprovalKind `json:"kind"`
	Digests  []attest.Digest     `json:"digests"` // of withdrawals or files, by kind
	Reason   string              `json:"reason"`
	Until    attest.Time         `json:"until,omitzero"`
}

// printApproved prints the digest of an approval that a coordinator accepted.
func (a *app) printApproved(w approving, signed *attest.Envelope, approval attest.Approval) error {
	if w.output == "json" {
		return a.printJSON(approvalDocument{"reprosign/approval/v1", signed.Digest(), approval.Kind, approval.Digests, plain(approval.Reason), approval.Until})
	}
	a.print("%v", signed.Digest())
	return nil
}

// approve signs an approval with the keys of the flags and, with the last signature
// that is needed, hands it to the coordinator. Until then it writes it for the next
// admin and returns nil. In done is what the approval brings about.
func (a *app) approve(ctx context.Context, conn *bus.Conn, newest *policy.Version, approval attest.Approval, signed *attest.Envelope, w approving, done string) (*attest.Envelope, error) {
	var err error
	for _, file := range w.keys {
		if signed, err = signApproval(approval, signed, newest, file); err != nil {
			return nil, err
		}
	}
	if m := missingOf(newest.Admins, signed); m.count > 0 {
		data, err := signed.Encode()
		if err != nil {
			return nil, err
		}
		if err := a.writeOut(w.out, append(data, '\n'), w.force); err != nil {
			return nil, err
		}
		a.hint("nothing is %s yet: it needs %s from %s", done, words.Count(m.count, "more signature"), strings.Join(m.idle, ", "))
		return nil, nil // not handed in yet
	}
	if _, err := conn.Withdraw(ctx, bus.WithdrawRequest{Approval: signed}); err != nil {
		return nil, failure.Advise(err, "nothing is %s", done)
	}
	return signed, nil
}

// readApproval reads a file if it is a signed approval. All else is a file that may
// have been withdrawn.
func readApproval(path string) (*attest.Envelope, attest.Approval, bool) {
	if userfile.IsPiped(path) { // it can be read only once
		return nil, attest.Approval{}, false
	}
	data, err := config.ReadJSON(path, attest.MaxEnvelope)
	if err != nil {
		return nil, attest.Approval{}, false
	}
	e, err := attest.ParseEnvelope(data)
	if err != nil {
		return nil, attest.Approval{}, false
	}
	approval, err := attest.ParseApproval(e.Payload)
	return e, approval, err == nil
}

// signApproval adds the signature of the admin whose key is in the file.
func signApproval(approval attest.Approval, signed *attest.Envelope, newest *policy.Version, file string) (*attest.Envelope, error) {
	key, err := loadNameless(file, func(key attest.VerifierKey) (string, error) { return author(newest, attest.RoleAdmin, key, file) })
	if err != nil {
		return nil, err
	}
	if signed == nil {
		return approval.Seal(key)
	}
	if len(signed.SignedBy([]attest.VerifierKey{key.VerifierKey})) > 0 {
		return signed, nil
	}
	return signed, signed.AddSignature(key)
}

// loadNameless reads a key whose owner is found by the key itself.
func loadNameless(file string, ownerOf func(attest.VerifierKey) (name string, err error)) (attest.SigningKey, error) {
	private, err := config.LoadPrivateKey(file)
	if err != nil {
		return attest.SigningKey{}, err
	}
	key, err := attest.NewSigningKey("owner", private)
	if err != nil {
		return key, fmt.Errorf("%s: %w", file, err)
	}
	name, err := ownerOf(key.VerifierKey)
	if err != nil {
		return key, err
	}
	return attest.NewSigningKey(name, private)
}

// author finds in a policy the name of the owner of a key, which is from a file.
func author(p *policy.Version, role attest.Role, key attest.VerifierKey, file string) (string, error) {
	keys := p.Admins.Keys
	if role == attest.RolePublisher {
		keys = nil
		for i := range p.Publishers {
			keys = append(keys, p.Publishers[i].Key)
		}
	}
	for _, k := range keys {
		if k.Fingerprint() == key.Fingerprint() {
			return k.Name(), nil
		}
	}
	return "", fmt.Errorf("the key in %s is no %s's of policy %d", file, role, p.Serial)
}
