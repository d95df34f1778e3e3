package statement

import (
	"context"
	"crypto"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
)

// Withdrawal holds the arguments of [Client.Withdraw]. A withdrawal is a signed statement
// by one admin, or by the publisher, that stops a release or a file from being signed or
// listed in an index.
type Withdrawal struct {
	Target query.Target
	Reason string // it is public

	Role attest.Role // admin or publisher
	Key  string      // file with the author's key
	By   string      // the author's name; if it is empty, the key is looked up in the newest policy

	OnlyRelease bool // stop only the release; its files may be signed in other releases
	OnlyFile    bool // the target is a file, and no release is withdrawn; for admins only
}

// Withdrawn is a withdrawal that the coordinator has accepted.
type Withdrawn struct {
	attest.Withdrawal

	Stopped  []string // describes each stopped item; empty if the coordinator does not know the file
	Approved string   // title of the approved file or tag that is withdrawn, if any
	Unopened bool     // the request was still queued, so nothing of it was decided
	// Undecided is true if no attempt at the release has a decision in the log, so that
	// none of its files was signed.
	Undecided bool
	// Rollback has the arguments with which reprosign rollback takes the package out of an
	// index. It is empty unless the withdrawal is known to be about a package that an index
	// can list.
	Rollback []string
}

// SetTarget sets the target from an argument. Call it after the role is set.
func (q *Withdrawal) SetTarget(arg string) (err error) {
	if q.Target, err = query.ParseRelease(arg); err != nil {
		return err
	}
	if approved := q.Target.Approves(); approved != "" {
		return q.checkFile("approves the " + approved)
	}
	return nil
}

// checkFile returns a usage error unless q may withdraw a file, which requires an admin and
// excludes OnlyRelease. phrase explains in the error why the target is a file.
func (q *Withdrawal) checkFile(phrase string) error {
	if q.Role != attest.RoleAdmin || q.OnlyRelease {
		return failure.Usagef("%s %s; withdrawing that requires --as admin, and excludes --only-release", q.Target.Given, phrase)
	}
	return nil
}

// identify resolves q.Target at the coordinator. If the target names something other than a
// release, such as an approved file, it sets q.OnlyFile. It fails for an index.
func (q *Withdrawal) identify(ctx context.Context, conn *bus.Conn, note func(string, ...any)) (err error) {
	if q.Target, err = q.Target.Identify(ctx, conn, query.ToChange, note); err != nil {
		return err
	}
	switch t := q.Target; {
	case t.IsRelease() && q.OnlyFile:
		return failure.Usagef("%s names a release; --only-file requires a file or its SHA-256", t.Given)
	// A release, or a file or digest that the coordinator has not identified as an item.
	case t.IsRelease(), t.Item == nil:
		return nil
	case t.Item.Kind == bus.ItemIndex:
		return errIndex(t, *t.Item)
	}
	// Any other item, such as an approval, is withdrawn like a file.
	q.OnlyFile = true
	return q.checkFile("names the " + query.Title(*q.Target.Item))
}

func errIndex(t query.Target, index bus.Item) error {
	return failure.Advise(fmt.Errorf("%s names the %s, and an index cannot be withdrawn", t.Given, query.Title(index)),
		"nothing was withdrawn; withdraw the packages that it must not list, and publish a newer index without them")
}

// Withdraw withdraws the release that q.Target names, or a release that contains it as a
// file. If no release contains the file, or if q.OnlyFile is set, it withdraws just the
// file, which only an admin may do. It refuses a bare digest that the coordinator does not
// know unless q.OnlyFile is set, because that may be a mistyped release ID.
func (c Client) Withdraw(ctx context.Context, q Withdrawal) (*Withdrawn, error) {
	if q.OnlyFile && (q.OnlyRelease || q.Role != attest.RoleAdmin) {
		return nil, failure.Usagef("--only-file requires --as admin, and excludes --only-release")
	}
	if q.Key == "" {
		return nil, failure.Usagef("no key; pass the key of the admin or publisher who withdraws with --key FILE")
	}
	// Load the key first. Connecting can take a while, and a withdrawal is urgent, so
	// report a wrong key at once.
	private, err := config.LoadPrivateKey(q.Key)
	if err != nil {
		return nil, err
	}
	conn, err := c.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if err := q.identify(ctx, conn, c.Note); err != nil {
		return nil, err
	}
	key, err := c.authorKey(ctx, conn, q, private)
	if err != nil {
		return nil, err
	}
	draft := &WithdrawalDraft{Client: c, Conn: conn, Key: key, target: q.Target, Statement: attest.Withdrawal{
		Role: q.Role, By: key.Name(), Reason: q.Reason, At: attest.At(time.Now()), OnlyRelease: q.OnlyRelease,
	}}
	if err := draft.withdraw(ctx, q.OnlyFile); err != nil {
		return nil, err
	}
	result := draft.result()
	result.Undecided = draft.isUndecided(ctx)
	result.Rollback = draft.findRollbackArguments(ctx)
	return result, nil
}

// authorKey returns private as a signing key with the author's name, which is q.By or else
// the key's name in the newest policy.
func (c Client) authorKey(ctx context.Context, conn *bus.Conn, q Withdrawal, private crypto.Signer) (attest.SigningKey, error) {
	if q.By != "" {
		return attest.NewSigningKey(q.By, private)
	}
	newest, err := c.Newest(ctx, conn)
	if err != nil {
		return attest.SigningKey{}, err
	}
	return nameKey(q.Key, private, newest, q.Role)
}

// WithdrawalDraft is a withdrawal in preparation. Its methods determine the release or
// file, and then sign and submit the statement.
type WithdrawalDraft struct {
	Client

	Conn      *bus.Conn
	Key       attest.SigningKey
	target    query.Target
	Statement attest.Withdrawal

	// items, holders and exempt describe the target as it was before the withdrawal.
	items   []bus.Item   // the coordinator's items with its digest, or with the chosen release's ID
	holders []bus.Holder // the decided releases that contain it as a file, oldest first
	exempt  bool         // it has ever had an exemption, which lets indexes list it without a rebuild

	others   []sharer // the other releases that the withdrawal of a release stops
	unopened bool     // the request was still queued
}

// withdraw determines what the target is, and withdraws it. A digest may identify a release
// or a file, so it tries the target as a release, then as a file of a release, and finally
// as a file by itself. With onlyFile it goes straight to the last case.
func (d *WithdrawalDraft) withdraw(ctx context.Context, onlyFile bool) (err error) {
	t := d.target
	if d.items, err = query.Items(ctx, d.Conn, t.Digest.String()); err != nil {
		return err
	}
	if slices.ContainsFunc(d.items, isExemptionByName) {
		return failure.Advise(fmt.Errorf("%s names an exemption by name, which cannot be withdrawn", t.Given),
			"nothing was withdrawn; withdraw the files that must go, and end the exemption with reprosign index exempt --package and an earlier --until")
	}
	if slices.ContainsFunc(d.items, isRollbackItem) {
		return failure.Usagef("%s names a rollback, which cannot be withdrawn; name the file that must not return", t.Given)
	}

	// Try the target as a release. Success and all errors end the call, except for "not
	// found", which means that the digest is not a release.
	if t.MayBeRelease() && !onlyFile {
		if err := d.withdrawRelease(ctx, t.Digest); bus.KindOf(err) != bus.KindNotFound {
			return err
		}
	}
	if t.IsRelease() {
		return failure.Advise(fmt.Errorf("%s: the coordinator has no release %v", t.Given, t.Digest),
			"nothing was withdrawn; if it belongs to another installation, or was lost in a restore, name each of its files")
	}

	// Try it as a file of a release.
	found, err := t.Withdrawable(ctx, d.Conn)
	if err != nil {
		return err
	}
	d.holders = found.Holders
	if len(d.holders) > 0 && !onlyFile {
		return d.withdrawHolder(ctx)
	}

	// Withdraw the file by itself.
	exemption, err := d.Conn.Exemption(ctx, t.Digest)
	if err != nil {
		return err
	}
	d.exempt = exemption != nil
	if !onlyFile {
		if err := d.checkMayWithdrawFile(found.Withdrawals); err != nil {
			return err
		}
	}
	return d.withdrawFile(ctx, found)
}

// withdrawHolder withdraws one of the releases that contain the target file.
func (d *WithdrawalDraft) withdrawHolder(ctx context.Context) error {
	candidates, err := withdrawableHolders(d.holders, d.target, d.Statement)
	if err != nil {
		return err
	}
	h := d.chooseHolder(ctx, candidates)
	d.Note("%s is in release %v: %s", d.target.Given, h.Release, TitleOf(h))
	if d.items, err = query.Items(ctx, d.Conn, h.Release.String()); err != nil {
		return err
	}
	if err := d.withdrawRelease(ctx, h.Release); err != nil {
		return err
	}
	d.warnOfSparedHolders()
	return nil
}

// chooseHolder returns the candidate that reprosign status shows for the file, or else the
// result of [newestOfFirstSource]. The withdrawal of any candidate covers the file, so a
// failed query is ignored instead of delaying the withdrawal.
func (d *WithdrawalDraft) chooseHolder(ctx context.Context, candidates []bus.Holder) bus.Holder {
	newest := newestOfFirstSource(candidates)
	if len(candidates) == 1 {
		return newest
	}
	reply, err := d.Conn.Status(ctx, bus.StatusRequest{Artifact: d.target.Digest})
	if err != nil || reply.Release == nil {
		return newest
	}
	for _, h := range candidates {
		if h.Release == reply.Release.Release {
			return h
		}
	}
	return newest
}

// newestOfFirstSource returns the last of holders, which are ordered oldest first, that has
// the same suite, source, version and publisher as holders[0].
func newestOfFirstSource(holders []bus.Holder) bus.Holder {
	newest := holders[0]
	for _, h := range holders {
		if h.Suite == newest.Suite && h.Source == newest.Source && h.Version == newest.Version && h.Publisher == newest.Publisher {
			newest = h
		}
	}
	return newest
}

// warnOfSparedHolders warns about other publishers' releases that contain the file, which a
// publisher's withdrawal does not stop.
func (d *WithdrawalDraft) warnOfSparedHolders() {
	if d.Statement.Role != attest.RolePublisher || d.Statement.OnlyRelease {
		return
	}
	for _, h := range d.holders {
		if h.Publisher != d.Statement.By {
			d.Warn("this does not stop %s in release %s, %s, which publisher %s requested; an admin can withdraw it everywhere",
				d.target.Given, h.Release.Short(), TitleOf(h), words.Plain(h.Publisher))
		}
	}
}

// TitleOf names the release h for messages.
func TitleOf(h bus.Holder) string {
	return words.Plain(fmt.Sprintf("%s %s %s (%s)", h.Source, h.Version, h.Architecture, h.Suite))
}

// result describes what the accepted withdrawal has stopped.
func (d *WithdrawalDraft) result() *Withdrawn {
	r := &Withdrawn{Withdrawal: d.Statement, Unopened: d.unopened}
	items := d.items
	// If the target's digest has no items, use the item that identify has found, such as an
	// approval.
	if len(items) == 0 && d.target.Item != nil && !d.target.IsRelease() {
		items = []bus.Item{*d.target.Item}
	}
	for _, item := range items {
		if item.Kind == bus.ItemApproval {
			r.Approved = words.Plain(item.Title)
		}
		if item.Kind == bus.ItemApproval || item.Kind == bus.ItemRelease || item.Kind == bus.ItemFile {
			r.Stopped = append(r.Stopped, fmt.Sprintf("%s, which %s", query.Title(item), describeFormerState(item.State)))
		}
	}
	// A release was withdrawn.
	if r.File.IsZero() {
		if r.Stopped == nil {
			r.Stopped = []string{"release " + r.Release.Short()}
		}
		for _, other := range d.others {
			r.Stopped = append(r.Stopped, other.String())
		}
		return r
	}
	// Only a file was withdrawn.
	for _, h := range d.holders {
		r.Stopped = append(r.Stopped, "a file of "+TitleOf(h))
	}
	if d.exempt {
		r.Stopped = append(r.Stopped, "an exempt file")
	}
	if r.Stopped == nil {
		d.Warn("no decided release, no approval and no exemption has the bytes of %s; they are withdrawn, but check that you meant this file", d.target.Given)
	}
	return r
}

// describeFormerState returns a phrase for an item's state before the withdrawal, to follow
// the word "which".
func describeFormerState(state string) string {
	switch bus.State(state) {
	case bus.StateConflict:
		return "had ended in a conflict"
	case bus.StateExpired:
		return "had expired"
	default:
		return "was " + words.Plain(state)
	}
}

// withdrawRelease shows what the withdrawal of the release id stops, and submits it. If
// the coordinator does not know id, the error has the kind [bus.KindNotFound].
func (d *WithdrawalDraft) withdrawRelease(ctx context.Context, id attest.Digest) error {
	// id may be the digest of a request instead of a release. If the query fails, id is
	// treated as a release.
	if s, err := StatusOf(ctx, d.Conn, id); err == nil && s.Request == id {
		return d.withdrawRequest(ctx, s)
	}
	if err := d.reviewRelease(ctx, id); err != nil {
		return err
	}
	d.Statement.Release = id
	return failure.Advise(d.Submit(ctx), "the release was not changed")
}

// withdrawRequest withdraws the release of the request whose status is s. If the request is
// still queued, it first withdraws the request, upon which the coordinator stops it and
// opens a release for it. It then withdraws that release, so that the withdrawal goes into
// the log.
func (d *WithdrawalDraft) withdrawRequest(ctx context.Context, s *bus.ReleaseStatus) error {
	// A queued request has no release yet, so its status has the request's digest in
	// Release.
	if s.Release != s.Request {
		return d.withdrawRelease(ctx, s.Release)
	}
	d.Statement.Release = s.Request
	err := d.Submit(ctx)
	decidedMeanwhile := bus.KindOf(err) == bus.KindConflict
	if err != nil && !decidedMeanwhile {
		return failure.Advise(err, "the request was not changed")
	}
	d.unopened = !decidedMeanwhile
	current, err := StatusOf(ctx, d.Conn, s.Request)
	if err != nil {
		return failure.Advise(err, "the withdrawal is not in the log; run the command again")
	}
	// The coordinator has not opened a release for the request.
	if current.Release == current.Request {
		d.Warn("the request is stopped, but the log does not show that, because the policy does not allow opening it")
		return nil
	}
	return d.withdrawRelease(ctx, current.Release)
}

// withdrawFile withdraws the target's bytes, without withdrawing any release.
func (d *WithdrawalDraft) withdrawFile(ctx context.Context, found *bus.Withdrawable) error {
	if t := d.target; !t.Derived.IsZero() {
		return failure.Advise(failure.Usagef("%s has an attached signature, so withdrawing these bytes would not stop the file that was built", t.Given),
			"nothing was withdrawn; name its release, or the SHA-256 that reprosign verify prints for it; for exactly these bytes, name %v with --only-file", t.Digest)
	}
	if err := d.reviewFile(ctx, affectedFile{Withdrawable: found, sha256: d.target.Digest}); err != nil {
		return err
	}
	d.Statement.Release = attest.Digest{}
	d.Statement.File = d.target.Digest
	return failure.Advise(d.Submit(ctx), "nothing was withdrawn")
}

// Submit signs the withdrawal, and sends it to the coordinator.
func (d *WithdrawalDraft) Submit(ctx context.Context) error {
	if err := d.Statement.Check(); err != nil {
		return failure.New(failure.Usage, err)
	}
	envelope, err := d.Statement.Seal(d.Key)
	if err != nil {
		return err
	}
	_, err = d.Conn.Withdraw(ctx, bus.WithdrawRequest{Withdrawal: envelope})
	return err
}

// checkMayWithdrawFile returns an error if the target, which is in no decision, must not be
// withdrawn as a file without --only-file. In particular, an unknown digest may be a
// mistyped release ID. withdrawals are the withdrawals that already cover the target.
func (d *WithdrawalDraft) checkMayWithdrawFile(withdrawals []*attest.Envelope) error {
	t := d.target
	const byID = "a release is found by its files only after it is decided; until then, use the id that submit printed"
	unknown := fmt.Errorf("%s: %w", t.Given, query.ErrUnknown)
	namesFile := func(e *attest.Envelope) bool {
		earlier, err := attest.ParseWithdrawal(e.Payload)
		return err == nil && earlier.File == t.Digest
	}
	switch {
	case len(d.items) > 0 && d.items[0].Kind == bus.ItemIndex:
		return errIndex(t, d.items[0])
	case d.Statement.OnlyRelease:
		return failure.Advise(unknown, byID)
	case d.Statement.Role != attest.RoleAdmin:
		return failure.Advise(unknown, byID+"; an admin can withdraw any file")
	// The digest may be a release ID, and nothing shows that it is a file: it has no
	// exemption, no item, and no earlier withdrawal as a file.
	case t.MayBeRelease() && !d.exempt && len(d.items) == 0 && !slices.ContainsFunc(withdrawals, namesFile):
		return failure.Advise(unknown, "nothing was withdrawn; check the release id, or add --only-file if this is the SHA-256 of a file")
	}
	return nil
}

// withdrawableHolders returns those of holders that the author of w may withdraw, oldest
// first. It returns an error if there is none, or if there are several and w.OnlyRelease is
// set.
func withdrawableHolders(holders []bus.Holder, t query.Target, w attest.Withdrawal) ([]bus.Holder, error) {
	allowed := slices.DeleteFunc(slices.Clone(holders), func(h bus.Holder) bool { return w.Role == attest.RolePublisher && h.Publisher != w.By })
	switch {
	case len(allowed) == 0:
		return nil, failure.Advise(fmt.Errorf("%s: no release that %s requested contains it", t.Given, w.By), "an admin can withdraw it everywhere")
	case len(allowed) > 1 && w.OnlyRelease:
		ids := make([]string, len(allowed))
		for i, h := range allowed {
			ids[i] = h.Release.String()
		}
		return nil, failure.Advise(failure.Usagef("%s is in %d releases, and --only-release withdraws one", t.Given, len(allowed)),
			"name one of them: %s", strings.Join(ids, ", "))
	}
	return allowed, nil
}
