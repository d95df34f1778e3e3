package policyedit

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Validity is how long a new policy is in force.
const Validity = 365 * 24 * time.Hour

// Change modifies the next policy in place. That policy shares no memory with the policy in
// force.
type Change func(*policy.Policy) error

// All returns a change that applies changes in order, and stops at the first error. Without
// any changes, a proposal only renews the policy.
func All(changes ...Change) Change {
	return func(p *policy.Policy) error {
		for _, change := range changes {
			if err := change(p); err != nil {
				return err
			}
		}
		return nil
	}
}

// State is the progress of the next policy. Other programs parse its values.
type State string

// The states, in their order.
const (
	Shown        State = "dry-run"       // nothing was signed or written
	Unsigned     State = "unsigned"      // written as YAML for the admins to sign
	PartlySigned State = "partly-signed" // signatures are missing
	Signed       State = "signed"        // it has enough signatures, but was not submitted
	Submitted    State = "submitted"     // the coordinator has accepted it
)

// Result is the outcome of a [Proposal].
type Result struct {
	Draft

	State State
	File  string // the file with the draft; empty if Present is set, and after a dry run
	Out   string // the file for the signed policy
	// Unchanged is true if nothing was written, because an earlier call had already reached
	// State.
	Unchanged bool
	// Present names the change, such as "suite testing", if the policy in force has it already.
	Present string
}

// Proposal creates the policy that follows the one in force, signs it, and submits it.
// Several admins may have to sign, so the next policy is kept in a file to which later
// calls add their signatures.
//
// [Proposal.Edit] and [Proposal.Apply] create the next policy from a [Change], and
// [Proposal.Continue] reads it from a file. Each of them then calls the callbacks that
// apply, in this order: Review, Warn, Vet, Note, Confirm, SignedAlready, Reviewed, Submit.
type Proposal struct {
	Current *policy.Version
	Earlier []*attest.Envelope // policies before Current; [Proposal.Known] verifies them
	Keys    []string           // files with admins' keys; without any, the result is YAML for others to sign
	Out     string             // file for the result; empty means policy-SERIAL.json
	DryRun  bool               // stop before anything is signed, written or created

	// Review shows what changes. It is called before anything is signed or written.
	Review func(before, after policy.Policy)
	// Warn is called with the warnings of [ReviewKeys], after Review. It may be nil.
	Warn func(format string, args ...any)
	// Vet returns an error if the change must not be signed. It may be nil.
	Vet func(ctx context.Context, before, after *policy.Policy) error
	// Note prints a message, such as which admin each of Keys belongs to. It is called
	// before Confirm.
	Note func(format string, args ...any)
	// Confirm prompts the admin whether to sign. If it is nil, the policy is signed without
	// a prompt.
	Confirm Confirm
	// SignedAlready is called for each admin in Keys who has already signed the policy.
	SignedAlready func(admin string)
	// Reviewed is called with a signed policy after Review and Confirm, and before Submit.
	// It may be nil.
	Reviewed func(next Draft)
	// Submit sends the policy in a file to the coordinator. It may be nil.
	Submit func(ctx context.Context, file string) error
}

// Edit proposes the next policy with a one-time change, such as an edit by hand. Unlike
// [Proposal.Apply], it fails if the output file exists.
func (p Proposal) Edit(ctx context.Context, change Change) (Result, error) {
	next, err := p.successor(attest.At(time.Now()), change)
	if err != nil {
		return Result{}, err
	}
	if err := next.Check(); err != nil {
		return Result{}, failure.Advise(fmt.Errorf("the changed policy is not valid: %w", err),
			"nothing was written; add the changes that make it valid, or pass no flags to use $EDITOR")
	}
	return p.begin(ctx, next)
}

// Apply proposes the next policy with change, which must be deterministic. If the output
// file of an earlier call has a policy with exactly this change, Apply continues with that
// policy, and keeps its signatures.
func (p Proposal) Apply(ctx context.Context, change Change) (Result, error) {
	p.Out = p.outFile(p.Current.Serial + 1)
	// An earlier call has written a signed policy with this change.
	if pending, ok := p.readPending(p.Out, change); ok {
		return p.complete(ctx, pending)
	}
	// An earlier call without keys has written YAML, and this call has nothing to add.
	if pending, ok := p.readPending(yamlFile(p.Out), change); ok && len(p.Keys) == 0 && !p.DryRun {
		return Result{Draft: pending, State: Unsigned, File: yamlFile(p.Out), Out: p.Out, Unchanged: true}, nil
	}
	next, err := p.validSuccessor(attest.At(time.Now()), change)
	if err != nil {
		return Result{}, err
	}
	return p.begin(ctx, next)
}

// Try returns an error if change fails or results in an invalid policy. It writes nothing.
func (p Proposal) Try(change Change) error {
	_, err := p.validSuccessor(attest.At(time.Now()), change)
	return err
}

// Continue adds signatures to the policy in file, and submits it if it has enough and
// p.Submit is set. It writes the signed policy to p.Out or, if that is empty, back to file.
func (p Proposal) Continue(ctx context.Context, file string) (Result, error) {
	next, err := Read(file)
	if err != nil {
		return Result{}, err
	}
	// The policy in file is already in force.
	if next.Envelope != nil && next.Envelope.Digest() == p.Current.Digest {
		return Result{Draft: next, State: Submitted, File: file, Unchanged: true}, nil
	}
	if next.Serial <= p.Current.Serial {
		err := fmt.Errorf("%s has policy %d, but another policy is in force already, with the serial %d", file, next.Serial, p.Current.Serial)
		return Result{}, AdviseOvertaken(err, file)
	}
	if err := next.checkFollows(p.Current.Serial, p.Current.Digest); err != nil {
		return Result{}, err
	}
	p.Out = cmp.Or(p.Out, file)
	return p.complete(ctx, next)
}

// AdviseOvertaken adds advice to err, the rejection of the policy in file because its
// serial is taken. The file must be deleted, because a party that sees two signed policies
// with the same serial treats them as an attack.
func AdviseOvertaken(err error, file string) error {
	return failure.Advise(err, "nothing was changed; delete %s and its copies; if its change is still needed, repeat the command that created it, and have the new file signed",
		words.Shell(file))
}

// InForce returns the result for a change that the policy in force already has. change
// describes it, such as "suite testing".
func (p Proposal) InForce(change string) Result {
	return Result{Draft: p.current(), State: Submitted, Unchanged: true, Present: change}
}

func (p Proposal) current() Draft {
	return Draft{Policy: p.Current.Policy, Envelope: p.Current.Envelope}
}

func (p Proposal) outFile(serial uint64) string {
	return cmp.Or(p.Out, fmt.Sprintf("policy-%d.json", serial))
}

func yamlFile(out string) string { return strings.TrimSuffix(out, ".json") + ".yaml" }

// SignedFile returns the default name for the signed form of the policy in file: NAME.json
// for NAME.yaml, and otherwise file itself.
func SignedFile(file string) string {
	if name, isYAML := strings.CutSuffix(file, ".yaml"); isYAML {
		return name + ".json"
	}
	return file
}

// Renew returns the policy that follows current, with a new period of validity. The rebuilders'
// keys are renewed with the policy, unless the admins have made a key expire before the policy.
func Renew(current *policy.Version, issued, expires attest.Time) (policy.Policy, error) {
	next, err := policy.Parse(current.Envelope.Payload) // a deep copy
	if err != nil {
		return next, err
	}
	next.Serial = current.Serial + 1
	next.Previous = current.Digest
	next.Issued = issued
	next.Expires = expires
	for i := range next.Rebuilders {
		if r := &next.Rebuilders[i]; r.ValidUntil >= current.Expires {
			r.ValidUntil = max(r.ValidUntil, expires)
		}
	}
	return next, nil
}

// successor returns the next policy, issued at the time at, with change applied. The result
// is not necessarily valid.
func (p Proposal) successor(at attest.Time, change Change) (policy.Policy, error) {
	next, err := Renew(p.Current, at, at.Add(Validity))
	if err != nil {
		return next, err
	}
	if err := change(&next); err != nil {
		return next, err
	}
	return next, checkRemainingParties(&p.Current.Policy, &next)
}

func (p Proposal) validSuccessor(at attest.Time, change Change) (policy.Policy, error) {
	next, err := p.successor(at, change)
	if err != nil {
		return next, err
	}
	if err := next.Check(); err != nil {
		return next, failure.Usagef("the changed policy is not valid: %w", err)
	}
	return next, nil
}

// readPending returns the policy in file, and reports whether it is exactly the successor
// of p.Current with change applied.
func (p Proposal) readPending(file string, change Change) (Draft, bool) {
	pending, err := Read(file)
	if err != nil {
		return pending, false
	}
	expected, err := p.validSuccessor(pending.Issued, change)
	if err != nil {
		return pending, false
	}
	// Both are valid, so both can be encoded.
	got, _ := pending.Encode()
	want, _ := expected.Encode()
	return pending, bytes.Equal(got, want)
}

// begin is like [Proposal.complete] for a new policy. It fails if the output file exists.
func (p Proposal) begin(ctx context.Context, next policy.Policy) (Result, error) {
	p.Out = p.outFile(next.Serial)
	if _, err := os.Lstat(p.Out); err == nil {
		return Result{}, failure.Advise(fmt.Errorf("%s exists already and is not replaced", p.Out),
			"if it belongs to another change or installation, name a new file with --out FILE; to sign it, use reprosign policy edit %s", p.Out)
	}
	return p.complete(ctx, Draft{Policy: next})
}

// complete shows the changes for review, prompts for confirmation, adds the signatures and
// writes the policy. It submits the policy if p.Submit is set and enough of both the
// current and the new admins have signed. A policy without any signature is written as
// YAML.
func (p Proposal) complete(ctx context.Context, next Draft) (Result, error) {
	p.Review(p.Current.Policy, next.Policy)
	if err := p.reviewKeys(&next.Policy); err != nil {
		return Result{}, err
	}
	if p.Vet != nil {
		if err := p.Vet(ctx, &p.Current.Policy, &next.Policy); err != nil {
			return Result{}, err
		}
	}
	keys, err := next.LoadKeys(p.Keys, new(p.current()), p.Note)
	if err != nil {
		return Result{}, err
	}
	if p.DryRun {
		return Result{Draft: next, State: Shown, Out: p.Out}, nil
	}
	if err := p.Confirm.Ask(ctx, &p.Current.Policy, next, keys); err != nil {
		return Result{}, err
	}
	if err := next.Sign(keys, p.SignedAlready); err != nil {
		return Result{}, err
	}
	r := Result{Draft: next, State: Unsigned, File: p.Out, Out: p.Out}
	// Nobody has signed, so write YAML, without replacing an existing file.
	if next.Envelope == nil {
		r.File = yamlFile(p.Out)
		return r, next.write(r.File, false)
	}
	if err := p.store(ctx, next); err != nil {
		return r, err
	}
	if p.Reviewed != nil {
		p.Reviewed(next)
	}
	switch {
	case Count(next.Admins, next.Envelope).Missing > 0, Count(p.Current.Admins, next.Envelope).Missing > 0:
		r.State = PartlySigned
	case p.Submit == nil:
		r.State = Signed
	default:
		r.State = Submitted
		err = p.Submit(ctx, r.File)
	}
	return r, err
}

// store writes a signed policy to p.Out. Another admin may have signed there since the file was read;
// next then gets that signature too.
func (p Proposal) store(ctx context.Context, next Draft) error {
	unlock, err := userfile.Lock(ctx, p.Out)
	if err != nil {
		return err
	}
	defer unlock()
	if stored, ok := readStored(p.Out); ok && stored.Serial == next.Serial {
		if stored.Envelope.Digest() != next.Envelope.Digest() {
			return failure.Advise(fmt.Errorf("%s has signatures for another policy %d and is not replaced", p.Out, next.Serial),
				"name a new file with --out FILE; only one of the two policies may be submitted")
		}
		copySignatures(next.Envelope, stored.Envelope, slices.Concat(next.Admins.Keys, p.Current.Admins.Keys))
	}
	return next.write(p.Out, true)
}

// readStored returns the signed policy in a regular file, if it has one.
func readStored(file string) (Draft, bool) {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return Draft{}, false
	}
	d, err := Read(file)
	return d, err == nil && d.Envelope != nil
}

// copySignatures copies each valid signature by one of admins from src to dst, unless dst
// already has that admin's signature.
func copySignatures(dst, src *attest.Envelope, admins []attest.VerifierKey) {
	signed := dst.PAE()
	for _, admin := range admins {
		i := slices.IndexFunc(src.Signatures, func(s attest.Signature) bool { return admin.Verify(signed, s.Sig) == nil })
		if i >= 0 && !HasSigned(dst, admin) {
			dst.Signatures = append(dst.Signatures, src.Signatures[i])
		}
	}
}

func (d Draft) write(file string, replace bool) error {
	content, err := d.Content()
	if err != nil {
		return err
	}
	return userfile.Write(file, content, replace)
}
