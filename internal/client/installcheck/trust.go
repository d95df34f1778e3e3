package installcheck

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/repoevidence"
)

// conflictError says that the repository's trust file contradicts what the machine knows, or goes beyond
// what it can read. The hook then refuses the repository's packages.
//
// After any other failure of [repository.update], the hook goes on with what the machine has stored.
// Refusing would protect nobody, because a mirror can hold back withdrawals without any error.
type conflictError struct{ error }

// Unwrap implements errors.Unwrap.
func (c conflictError) Unwrap() error { return c.error }

func isConflict(err error) bool {
	_, found := errors.AsType[conflictError](err)
	return found
}

// update brings the stored trust file and notices up to those at a location. It asks each location once,
// and then returns the same result.
func (r *repository) update(ctx context.Context, location string, mirror Mirror) error {
	if err, asked := r.updated[location]; asked {
		return err
	}
	began := time.Now()
	unlearnt := r.learn(ctx, location, mirror)
	r.silent[location] = failure.StatusOf(unlearnt) == failure.Unavailable && time.Since(began) > quietFor
	// A new policy counts from now on, even if the notices are unavailable.
	unsaved := r.save()
	r.updated[location] = cmp.Or(unlearnt, unsaved)
	return r.updated[location]
}

// learn takes in the repository's trust file and notices, and stores nothing.
func (r *repository) learn(ctx context.Context, location string, mirror Mirror) error {
	trust := &download{what: "the trust file", path: repoevidence.TrustPath(r.Suite)}
	notices := &download{what: "the list of withdrawals", path: repoevidence.NoticesPath(r.Suite)}
	r.download(ctx, mirror, trust, notices)
	trustErr := r.learnTrust(trust, location)
	noticesErr := r.learnNotices(notices)
	return r.adviseIfMissing(cmp.Or(trustErr, noticesErr))
}

func (r *repository) adviseIfMissing(err error) error {
	if !errors.Is(err, ErrMissing) {
		return err
	}
	return failure.Advise(err, "ask the repository's admins to serve %s/: reprosign publish and the repository hooks write it, and mirrors must copy it",
		repoevidence.Directory(r.Suite))
}

func (r *repository) learnNotices(file *download) error {
	if file.err != nil {
		return file.err
	}
	notices, err := repoevidence.ParseNotices(file.data)
	if err != nil {
		return failure.Newf(failure.Unverified, "the repository's list of withdrawals is invalid: %w", err)
	}
	r.seen.Notices.Learn(notices, r.chain)
	return nil
}

func (r *repository) learnTrust(file *download, location string) error {
	if file.err != nil {
		return file.err
	}
	served, err := evidence.ParseTrust(file.data)
	if err != nil {
		return r.explainInvalidTrust(file.data, err)
	}
	head, err := policy.ReadHead(served.Policy.Payload)
	if err != nil {
		return err
	}
	if err := r.follow(served); err != nil {
		err = failure.Newf(failure.Unverified, "the trust file of %s does not follow from this machine's: %w", location, err)
		return conflictError{failure.Advise(err, "it is of another installation, or forged; ask the repository's admins, and take no trust file from that server")}
	}
	if !r.isOwn(location) {
		return nil // a further mirror may lag behind, or be ahead
	}
	if head.Serial < r.seen.Serial {
		err = failure.Newf(failure.Unverified, "the repository's trust file is older than before: it has policy %d, and had policy %d", head.Serial, r.seen.Serial)
		return conflictError{failure.Advise(err, "the mirror is out of date, or somebody has put old files back; retry later, or use another mirror")}
	}
	r.seen.Serial = head.Serial
	return nil
}

// explainInvalidTrust tells a policy of a later format, which the admins have signed, from a damaged file.
func (r *repository) explainInvalidTrust(data []byte, invalid error) error {
	_, err := verify.Follow(r.trust, policiesIn(data))
	if later, ok := errors.AsType[*policy.UnreadableError](err); ok {
		err = failure.Newf(failure.Unverified, "%w: policy %d has format %d", policy.ErrUnreadable, later.Serial, later.Format)
		return conflictError{failure.Advise(err, "%s", r.howToUpgrade())}
	}
	err = failure.Newf(failure.Unverified, "the repository's trust file is invalid: %w", invalid)
	return failure.Advise(err, "if its admins have announced a later format, %s", r.howToUpgrade())
}

// policiesIn returns the policies of a trust file that does not parse as a whole, oldest first.
func policiesIn(data []byte) []*attest.Envelope {
	alone, err := attest.ParseEnvelope(bytes.TrimSpace(data))
	if err == nil {
		return []*attest.Envelope{alone}
	}
	var file struct {
		Policy   *attest.Envelope   `json:"policy"`
		Previous []*attest.Envelope `json:"previous"`
	}
	if err := json.Unmarshal(data, &file); err != nil || len(file.Previous) > evidence.MaxHistory {
		return nil
	}
	return slices.DeleteFunc(append(file.Previous, file.Policy), func(e *attest.Envelope) bool { return e == nil })
}

// howToUpgrade names a way that also works if the verifier itself comes from this repository.
func (r *repository) howToUpgrade() string {
	command := "apt install ./FILE"
	if r.Manager == policy.IndexPacman {
		command = "pacman -U FILE"
	}
	return fmt.Sprintf("upgrade %s; if it comes from this repository, get its package from the admins over a channel that you trust, and run %s", OwnPackage, command)
}

// follow moves the trust on to the policy of another trust file, if the admins have signed each
// step there. One of its earlier policies changes nothing, and any other is an error. The other
// file's own witnesses never count.
func (r *repository) follow(other evidence.Trust) error {
	next, err := verify.Follow(r.trust, append(slices.Clone(other.History), other.Policy))
	if err != nil {
		return err
	}
	isOther := func(e *attest.Envelope) bool { return bytes.Equal(e.Payload, other.Policy.Payload) }
	if !isOther(next.Policy) && !slices.ContainsFunc(next.History, isOther) {
		return fmt.Errorf("its policy is not one of those that lead to policy %d", r.chain.Newest().Serial)
	}
	return r.setTrust(next)
}
