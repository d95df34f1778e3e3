package installcheck

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/repoevidence"
)

// refresh brings the stored trust file and notices up to those of the repository. It downloads
// some other files along with them.
func (r *repository) refresh(ctx context.Context, mirror Mirror, along ...*download) error {
	if err := r.load(); err != nil {
		return err
	}
	err := r.learn(ctx, mirror, along...)
	// A new policy counts from now on, even if the notices are unavailable.
	return cmp.Or(err, r.save())
}

// learn takes in the repository's trust file and notices, and stores nothing.
func (r *repository) learn(ctx context.Context, mirror Mirror, along ...*download) error {
	trust := &download{what: "the trust file", path: repoevidence.TrustPath(r.Suite)}
	list := &download{what: "the list of withdrawals", path: repoevidence.NoticesPath(r.Suite)}
	r.download(ctx, mirror, append([]*download{trust, list}, along...))
	if trust.err != nil {
		return r.adviseIfMissing(trust.err)
	}
	if err := r.learnTrust(trust.data); err != nil {
		return failure.New(failure.Unverified, err)
	}
	if list.err != nil {
		return r.adviseIfMissing(list.err)
	}
	notices, err := repoevidence.ParseNotices(list.data)
	if err != nil {
		return failure.Newf(failure.Unverified, "the repository's list of withdrawals is invalid: %w", err)
	}
	r.seen.Notices.Learn(notices, r.chain)
	return nil
}

func (r *repository) adviseIfMissing(err error) error {
	if !errors.Is(err, ErrMissing) {
		return err
	}
	return failure.Advise(err, "ask the repository's admins to serve %s/: reprosign publish and the repository hooks write it, and mirrors must copy it",
		repoevidence.Directory(r.Suite))
}

func (r *repository) learnTrust(data []byte) error {
	served, err := evidence.ParseTrust(data)
	if err != nil {
		return failure.Advise(fmt.Errorf("the repository's trust file is invalid: %w", err),
			"if its admins use a later policy format, upgrade %s", OwnPackage)
	}
	head, err := policy.ReadHead(served.Policy.Payload)
	if err != nil {
		return err
	}
	if err := r.follow(served); err != nil {
		return failure.Advise(fmt.Errorf("the repository's trust file does not follow from this machine's: %w", err),
			"it is of another installation, or forged; ask the repository's admins, and take no trust file from that server")
	}
	if head.Serial < r.seen.Serial {
		return failure.Advise(fmt.Errorf("the repository's trust file is older than before: it has policy %d, and had policy %d", head.Serial, r.seen.Serial),
			"the mirror is out of date, or somebody has put old files back; retry later, or use another mirror")
	}
	r.seen.Serial = head.Serial
	return nil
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
