package installcheck

import (
	"bytes"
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
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// conflictError means that the trust file (the signed policies) that a repository serves
// contradicts the machine's, or has a policy that this program cannot read. The package
// manager's hook then refuses the repository's packages.
//
// After any other failure of the server, the hook continues with the stored trust file and
// notices (the withdrawals and exemptions of files). Refusing would protect nobody, because
// a mirror can also withhold withdrawals without causing an error.
type conflictError struct{ error }

// Unwrap implements errors.Unwrap.
func (c conflictError) Unwrap() error { return c.error }

func isConflict(err error) bool {
	_, found := errors.AsType[conflictError](err)
	return found
}

// update downloads the trust file and the notices from location, and stores any changes. It
// contacts each location only once per command; later calls return the first result.
func (r *repository) update(ctx context.Context, location string, mirror Mirror) error {
	if err, tried := r.updated[location]; tried {
		return err
	}
	began := time.Now()
	fetchErr := r.fetchTrustAndNotices(ctx, location, mirror)
	// A server that was unavailable only after a long wait is not asked for evidence
	// either.
	r.unresponsive[location] = failure.StatusOf(fetchErr) == failure.Unavailable && time.Since(began) > longWait
	// The state is saved even after an error, so that a new policy applies even if the
	// notices are unavailable. r.unstored records that the machine could not keep what it
	// downloaded.
	saveErr := r.save()
	// A disk fault during the download can hide a withdrawal just as a failed save can.
	if IsDiskFault(fetchErr) {
		saveErr = fetchErr
	}
	r.updated[location] = fetchErr
	if saveErr != nil {
		r.unstored = r.machine.adviseOnDisk(fmt.Errorf("this machine cannot store the newest policy and withdrawals: %w", saveErr))
		r.updated[location] = r.unstored
	}
	return r.updated[location]
}

// fetchTrustAndNotices downloads the repository's trust file and notices, and applies them
// in memory. It does not save them.
func (r *repository) fetchTrustAndNotices(ctx context.Context, location string, mirror Mirror) error {
	trust := &download{what: "the trust file", path: evidencelayout.TrustPath(r.Suite)}
	notices := &download{what: "the list of withdrawals", path: evidencelayout.NoticesPath(r.Suite)}
	r.download(ctx, mirror, trust, notices)
	// The notices are applied even if the trust file fails, so that the machine misses no withdrawal.
	trustErr := r.applyTrust(trust, location)
	noticesErr := r.applyNotices(notices)
	if trustErr != nil {
		return r.adviseIfMissing(trustErr)
	}
	return r.adviseIfMissing(noticesErr)
}

func (r *repository) adviseIfMissing(err error) error {
	if !errors.Is(err, ErrMissing) {
		return err
	}
	return failure.Advise(err, "check that this machine has the repository's whole URL, including a path such as /apt; "+
		"if it has, ask the repository's admins to serve %s/: reprosign publish and the repository hooks write it, mirrors must copy it, and proxies must let it pass",
		evidencelayout.Directory(r.Suite))
}

func (r *repository) applyNotices(file *download) error {
	if file.err != nil {
		return file.err
	}
	notices, err := evidencelayout.ParseNotices(file.data)
	if err != nil {
		return failure.Newf(failure.Unverified, "the repository's list of withdrawals is invalid: %w", err)
	}
	r.seen.Notices.Learn(notices, r.chain)
	return nil
}

// applyTrust advances the machine's trusted policy to that of a downloaded trust file. It
// ignores a policy that is older than the machine's, and returns a [conflictError] if any
// other policy does not follow from the machine's.
func (r *repository) applyTrust(file *download, location string) error {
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
	// A mirror that lags behind serves an older policy. That is no conflict, even if the
	// machine lacks the history that links the two policies.
	isOlder := head.Serial < r.chain.Newest().Serial
	err = r.advanceTrust(served)
	if err == nil || isOlder {
		return nil
	}
	err = failure.Newf(failure.Unverified, "the trust file of %s does not follow from this machine's: %w", location, err)
	return conflictError{failure.Advise(err, "it belongs to another installation, or is forged; ask the repository's admins, and do not use a trust file from that server")}
}

// explainInvalidTrust returns the error for a trust file that does not parse. It distinguishes a damaged file
// from a policy in a newer format that the admins have signed.
func (r *repository) explainInvalidTrust(data []byte, invalid error) error {
	_, err := verify.Follow(r.trust, policiesIn(data))
	if later, ok := errors.AsType[*policy.UnreadableError](err); ok {
		err = failure.Newf(failure.Unverified, "%w: policy %d has format %d", policy.ErrUnreadable, later.Serial, later.Format)
		return conflictError{failure.Advise(err, "%s", r.howToUpgrade())}
	}
	err = failure.Newf(failure.Unverified, "the repository's trust file is invalid: %w", invalid)
	return failure.Advise(err, "if its admins have announced a later format, %s", r.howToUpgrade())
}

// policiesIn returns the unverified policies of a trust file that does not parse as a
// whole, oldest first. The file is a single policy, or an object with a policy and its
// predecessors.
func policiesIn(data []byte) []*attest.Envelope {
	envelope, err := attest.ParseEnvelope(bytes.TrimSpace(data))
	if err == nil {
		return []*attest.Envelope{envelope}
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

// howToUpgrade returns instructions for upgrading this program. They work even if its package comes from the
// repository that is now refused.
func (r *repository) howToUpgrade() string {
	command := "apt install ./FILE"
	if r.Manager == policy.IndexPacman {
		command = "pacman -U FILE"
	}
	return fmt.Sprintf("upgrade %s; if it comes from this repository, get its package from the admins over a channel that you trust, and run %s", OwnPackage, command)
}

// advanceTrust advances the machine's trusted policy to that of another trust file, if the
// admins have signed every policy on the way. If the other file has one of the machine's
// earlier policies, nothing changes. Any other policy is an error. The witnesses that the
// other file lists are never used.
func (r *repository) advanceTrust(other evidence.Trust) error {
	next, err := verify.Follow(r.trust, append(slices.Clone(other.History), other.Policy))
	if err != nil {
		return err
	}
	isGivenPolicy := func(e *attest.Envelope) bool { return bytes.Equal(e.Payload, other.Policy.Payload) }
	if !isGivenPolicy(next.Policy) && !slices.ContainsFunc(next.History, isGivenPolicy) {
		return fmt.Errorf("its policy is not in the chain of policies that leads to policy %d", r.chain.Newest().Serial)
	}
	return r.setTrust(next)
}
