package signer

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
)

// maxParallel limits how many signatures the signer requests from the device at a time, in
// one call of [Signer.execute]. A hardware device has a lower limit of its own, so this
// number only keeps the device's queue full.
const maxParallel = 8

// deviceError marks an error from step 3 of [Signer.execute], after the checks had
// permitted the signatures.
type deviceError struct{ error }

func (e deviceError) Unwrap() error { return e.error }

// execute makes the signatures of w, and returns one for each order. A [warrant] is a
// verified request: the logged decision that permits signing, and an [order] that describes
// each signature. The signatures of releases, repository indexes and approvals are all made
// here.
//
// Before this function, [Signer.releaseWarrant], [Signer.indexWarrant] or
// [Signer.approvedWarrant] has found the decision in the signer's own copy of the log. It
// has also checked the votes or the approval again; the packages of an index are checked
// again in step 1. After this function, the caller signs a statement about the signatures,
// which the coordinator puts into the log.
//
// IMPORTANT: a signature cannot be taken back. Package managers accept it without looking
// at the log, and the coordinator that receives it may be an attacker. The steps must
// therefore stay in this order, and no error may be returned together with a signature.
func (s *Signer) execute(ctx context.Context, w *warrant) ([][]byte, error) {
	// Step 1: Check the warrant against the newest published log.
	//
	// Making the warrant can take many seconds, and an admin may have withdrawn the release or declared a
	// key stolen in that time. If the signer cannot read the log, it signs nothing.
	err := s.checkAgainstLog(ctx, nil, func(v ledger.View) error {
		// A restore from a backup may have lost the decision that an earlier promise names.
		// Let the orders replace such promises in step 2.
		s.replaceLostPromises(v, w.orders)
		return s.checkWarrant(v, w)
	})
	if err != nil {
		return nil, err
	}

	// Step 2: Store a promise for each order: a record on disk of the decision that the
	// signature will name.
	//
	// The coordinator can hide a signature from the log, and the signer can crash right
	// after step 3. Without the promise, a later decision about the same bytes would then
	// get a second, different signature. With it, a repeated request gets the same
	// signature, byte for byte.
	if err := s.storePromises(w); err != nil {
		return nil, err
	}

	// Step 3: Sign with the device.
	//
	// From here on the signatures exist, and the device has counted them. Monitors compare
	// that count with the log to detect secret signatures, so a repeated request is served
	// from the cache of recent signatures where possible.
	signatures, err := s.signAll(ctx, w.orders)
	if err != nil {
		s.metrics.failed.Inc()
		return nil, deviceError{err}
	}

	// Step 4: Check the warrant again, against the log as it is now.
	//
	// A device can hang, or wait for a person's touch, for minutes. A withdrawal that an
	// admin published in that time must still take effect, so the signatures leave this
	// process only if the check passes.
	err = s.checkAgainstLog(ctx, nil, func(v ledger.View) error { return s.checkWarrant(v, w) })
	if errors.Is(err, errNoLog) {
		// Nothing is known to forbid the signatures. They stay in the cache for the coordinator's retry.
		return nil, err
	}
	if err != nil {
		s.discardSignatures(w.orders)
		return nil, err
	}
	return signatures, nil
}

// storePromises writes the promises of all orders to disk. If some bytes are already
// promised to another decision, the error wraps w.promisedOther.
func (s *Signer) storePromises(w *warrant) error {
	byCertificate := map[string][]promise.Promise{}
	for _, o := range w.orders {
		byCertificate[o.certificate] = append(byCertificate[o.certificate], o.promise)
	}
	for certificate, promises := range byCertificate {
		err := s.promises.Give(certificate, promises)
		if errors.Is(err, promise.ErrOther) {
			return fmt.Errorf("%w: %w", w.promisedOther, err)
		}
		if err != nil {
			return refusal(bus.KindUnavailable, "%w", err)
		}
	}
	return nil
}

// signAll returns a signature for each order, from the cache or from the device.
func (s *Signer) signAll(ctx context.Context, orders []order) ([][]byte, error) {
	signatures := make([][]byte, len(orders))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxParallel)
	for i, o := range orders {
		group.Go(func() error {
			sign := func() ([]byte, error) { return s.signAndCount(ctx, o) }
			err := s.recoverPanic(ctx, func() (err error) {
				signatures[i], err = s.cache.signature(ctx, o.cacheKey(), sign)
				return err
			})
			if err != nil {
				return fmt.Errorf("signing %s: %w", o.name, err)
			}
			return nil
		})
	}
	return signatures, group.Wait()
}

// signAndCount makes one signature with the device, and updates the counters that monitors
// compare with the device's own count.
func (s *Signer) signAndCount(ctx context.Context, o order) ([]byte, error) {
	certificate, err := s.signatory(o.certificate)
	if err != nil {
		return nil, err
	}
	s.metrics.asked.Inc()
	signature, err := signWithKey(ctx, certificate, o)
	if err != nil {
		return nil, err
	}
	s.signatures.Add(1)
	s.metrics.signatures.Inc()
	// If the log reports the signature already, or an earlier process promised it, the
	// device may have counted it twice.
	if o.logged || s.promises.Earlier(o.certificate, o.promise.SHA512) {
		s.metrics.repeated.Inc()
	}
	return signature, nil
}

// discardSignatures removes the signatures of orders from the cache, after step 4 of
// [Signer.execute] has read the log and refused them. The device has counted them although
// they are not handed out, so it adds them to the metric that explains such differences to
// monitors.
func (s *Signer) discardSignatures(orders []order) {
	for _, o := range orders {
		if s.cache.remove(o.cacheKey()) {
			s.metrics.repeated.Inc()
		}
	}
}

// warrant is a verified request for signatures: the logged decision that permits them, and
// an [order] that describes each signature. Releases, indexes and approvals each create a
// warrant by their own rules. [Signer.execute] runs the checks that apply to all three.
type warrant struct {
	loggedDecision

	suite string
	// decided is the time of the decision.
	decided attest.Time
	orders  []order
	// checkMaySign refuses a certificate unless the suite lets it make this kind of signature.
	checkMaySign func(suite *policy.Suite, certificate string) error
	// checkNotStopped refuses for reasons that are specific to releases, indexes or
	// approvals, such as the withdrawal of a release. The ledger (the signer's copy of the
	// log) is locked while it runs.
	checkNotStopped func(ledger.View) error
	// promisedOther is the refusal to return if the signer has already bound some of the
	// bytes to another decision, by a promise on disk.
	promisedOther error
}

// loggedDecision describes the decision in the log on which a warrant rests.
type loggedDecision struct {
	blocked.Decision

	// late is true if the decision's policy had already ended when the decision entered the log.
	late bool
	// signed is true for an approval whose signature exists and was promised by this
	// signer, so that the signer only repeats it. It may do so after the certificate has
	// expired or the statement key has left the policy, but not if the decision depends on
	// a stolen key.
	signed bool
	// advice tells the reader of a refusal how to get a new decision.
	advice error
}

// checkWarrant returns a refusal unless w still permits all of its signatures, according to
// the log in v and the signer's current time. It does not check again whether an approval
// has expired. The ledger must be locked.
func (s *Signer) checkWarrant(v ledger.View, w *warrant) error {
	newest := v.Chain().Newest()
	now := attest.At(s.now())
	suite, err := w.Policy.Suite(w.suite)
	if err != nil {
		return err
	}
	if err := statusOf(v).checkInForce(suite, now); err != nil {
		return err
	}
	if w.decided > now.Add(MaxClockSkew) {
		return refusal(bus.KindNotReady, "decision is from %v, which is later than the signer's clock (%v)", w.decided, now)
	}
	if err := w.checkDecision(newest); err != nil {
		return err
	}
	if err := w.checkNotStopped(v); err != nil {
		return err
	}
	for _, o := range w.orders {
		if err := w.checkCertificate(newest, o.certificate); err != nil {
			return err
		}
		// A signature carries the time of its decision, so the certificate must have been valid then.
		// A new signature is of use only if the certificate is also valid now.
		until := max(now, o.created)
		if w.signed {
			until = o.created
		}
		if err := s.checkValid(o.certificate, o.created, until); err != nil {
			return err
		}
	}
	return nil
}

// checkCertificate refuses a certificate unless w.checkMaySign accepts it under both the
// decision's policy and the newest policy.
func (w *warrant) checkCertificate(newest *policy.Version, certificate string) error {
	for _, version := range []*policy.Version{w.Policy, newest} {
		suite, err := version.Suite(w.suite)
		if err != nil {
			return refusal(bus.KindDenied, "policy %d: %w", version.Serial, err)
		}
		if err := w.checkMaySign(suite, certificate); err != nil {
			return refusal(bus.KindDenied, "policy %d: %w", version.Serial, err)
		}
	}
	return nil
}

// checkDecision returns a refusal if the decision depends on a key that the newest policy
// declares stolen. It leaves the keys of rebuilders and approvers to
// [warrant].checkNotStopped. Unless d.signed is set, it also applies checkNotOutdated.
//
// It does not refuse a decision that was logged in time merely because its policy has since
// ended. Otherwise each renewal of the policy would strand every release that is decided
// but not yet signed.
func (d loggedDecision) checkDecision(newest *policy.Version) error {
	if err := d.CheckNotStolen(newest); err != nil {
		return refusal(bus.KindDenied, "%w; %w", err, d.advice)
	}
	if d.signed {
		return nil
	}
	if err := d.checkNotOutdated(newest); err != nil {
		return refusal(bus.KindDenied, "%w; %w", err, d.advice)
	}
	return nil
}

// checkNotOutdated refuses a decision that was logged late, or whose statement key or log key the
// newest policy has replaced.
func (d loggedDecision) checkNotOutdated(newest *policy.Version) error {
	keyThen, err := d.Policy.SignerKey(d.Signer)
	if err != nil {
		return err
	}
	keyNow, err := newest.SignerKey(d.Signer)
	if err != nil || keyNow.Fingerprint() != keyThen.Fingerprint() {
		return fmt.Errorf("statement key of %q is not trusted any more by policy %d", d.Signer, newest.Serial)
	}
	if newest.Log.Key.Fingerprint() != d.Policy.Log.Key.Fingerprint() {
		return fmt.Errorf("log of policy %d is not the log of policy %d", d.Policy.Serial, newest.Serial)
	}
	if d.late {
		return fmt.Errorf("the decision was logged after its policy %d had ended", d.Policy.Serial)
	}
	return nil
}

// notInThisLog is appended to the refusal of bytes whose promised decision is in no log
// that the signer knows.
const notInThisLog = "which is not in this log, and another signature over the same bytes is never made; " +
	"docs/operate/troubleshooting.md, \"The signer keeps another promise\", says what to do"

// errBeingSigned means that another request has promised the same bytes since this request
// read the log.
var errBeingSigned = refusal(bus.KindNotReady, "the same bytes are being signed on another decision")

// decisionToName returns the decision that the certificate's signature over the bytes with
// the digest sha512 must name. Before it signs, the signer stores that choice on disk as a
// promise, so that the same bytes never get a second, different signature.
//
// If there is a promise, decisionToName returns its decision. If there is none, or its
// decision was lost when the log was restored from a backup, it returns the log's first
// decision about these bytes under which the certificate may sign, so that all signers
// choose alike. It returns a refusal if the log lacks the decision, because a signature
// must name a decision that everybody can find.
func (s *Signer) decisionToName(v ledger.View, certificate string, sha512 attest.Digest512) (translog.Decided, error) {
	promised, given := s.promises.Given(certificate, sha512)
	if !given || v.Lost(promised.Statement) {
		first, found := v.FirstDecisionSince(sha512, certificate, s.validFrom(certificate))
		if !found {
			return translog.Decided{}, refusal(bus.KindDenied, "the log has no decision about its bytes that permits a signature by this certificate; "+againAdvice)
		}
		return first, nil
	}
	r, opened := v.Release(promised.Release)
	if !opened || r.Decision == nil || r.Decision.Statement != promised.Statement {
		return translog.Decided{}, refusal(bus.KindDenied, "its one signature by certificate %s names decision %s about release %s, %s",
			certificate, promised.Statement, promised.Release, notInThisLog)
	}
	return *r.Decision, nil
}

// replaceLostPromises lets orders, the signatures that are about to be made, replace
// promises whose decisions a restore has lost. No evidence can show such a decision, so the
// promised bytes could otherwise never be published again.
func (s *Signer) replaceLostPromises(v ledger.View, orders []order) {
	for i, o := range orders {
		promised, given := s.promises.Given(o.certificate, o.promise.SHA512)
		if given && v.Lost(promised.Statement) {
			orders[i].promise.Replaces = promised.Statement
		}
	}
}

// maxCachedSignatures limits the [signatureCache]. With RSA-4096, that many take about 3 MiB.
const maxCachedSignatures = 1 << 12

// signatureCache holds the most recent signatures. A coordinator repeats a request if the
// reply was lost or late, or after a restart. The signing device counts every signature
// that it makes, but the log reports each only once, so signing again would look like a
// secret signature to monitors.
//
// A cached signature grants no permission. [Signer.execute] checks the request against the
// log before and after it uses the cache.
type signatureCache struct {
	mu         sync.Mutex
	signatures map[string]*cachedSignature // by [order.cacheKey]
	ring       []string                    // the keys of recently finished signatures, for eviction
	oldest     int                         // the index in ring that the next key overwrites
}

// cachedSignature is a signature that is finished, or that the device is making.
type cachedSignature struct {
	done      chan struct{} // closed once signature and err are final
	signature []byte
	err       error
}

// errUnfinished is returned to waiting requests if the request that was signing panics.
var errUnfinished = refusal(bus.KindInternal, "making a signature was interrupted")

func newSignatureCache() *signatureCache {
	return &signatureCache{signatures: map[string]*cachedSignature{}, ring: make([]string, maxCachedSignatures)}
}

// signature returns the cached signature for cacheKey, or calls sign and caches its result.
// If another request is making the same signature, it waits for that result. Errors are not
// cached.
func (c *signatureCache) signature(ctx context.Context, cacheKey string, sign func() ([]byte, error)) ([]byte, error) {
	for {
		s, isNew := c.findOrAdd(cacheKey)
		// This request makes the signature. The deferred call also runs if sign panics,
		// and then leaves errUnfinished for the waiting requests.
		if isNew {
			defer c.finish(cacheKey, s)
			s.signature, s.err = sign()
			return s.signature, s.err
		}
		select {
		case <-s.done:
		case <-ctx.Done():
			return nil, refusal(bus.KindUnavailable, "waiting for the same signature, which another request has started: %w", ctx.Err())
		}
		if !isContextError(s.err) {
			return s.signature, s.err
		}
		// The other request was canceled or timed out. This request still has time, so it
		// tries again.
	}
}

// isContextError reports whether err comes from a context that was canceled or timed out.
func isContextError(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// has reports whether the cache holds a finished signature for cacheKey.
func (c *signatureCache) has(cacheKey string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.isFinished(cacheKey)
}

// remove drops the finished signature for cacheKey, and reports whether there was one.
func (c *signatureCache) remove(cacheKey string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isFinished(cacheKey) {
		return false
	}
	delete(c.signatures, cacheKey)
	return true
}

// isFinished is [signatureCache.has] for a caller that holds the lock.
func (c *signatureCache) isFinished(cacheKey string) bool {
	s, known := c.signatures[cacheKey]
	if !known {
		return false
	}
	select {
	case <-s.done:
		return true // finish removes failures, so this is a signature
	default:
		return false
	}
}

// findOrAdd returns the entry for cacheKey. If the entry is new, the caller must make the
// signature and call finish.
func (c *signatureCache) findOrAdd(cacheKey string) (s *cachedSignature, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s, known := c.signatures[cacheKey]; known {
		return s, false
	}
	s = &cachedSignature{done: make(chan struct{}), err: errUnfinished}
	c.signatures[cacheKey] = s
	return s, true
}

// finish wakes the requests that wait for s. If s succeeded, it takes the oldest place in
// the ring, and evicts the signature that was recorded there. If s failed, it is removed,
// so that the next request calls the device again.
func (c *signatureCache) finish(cacheKey string, s *cachedSignature) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(s.done)
	if s.err != nil {
		delete(c.signatures, cacheKey)
		return
	}
	delete(c.signatures, c.ring[c.oldest])
	c.ring[c.oldest] = cacheKey
	c.oldest = (c.oldest + 1) % maxCachedSignatures
}

// order describes one signature completely. It is plain data, so the code that checks a
// request and creates orders never signs with a key of the device. Equal orders give equal
// signatures.
type order struct {
	name        string // what is signed, for error messages
	certificate string // the fingerprint of the certificate that signs
	kind        attest.SignatureKind
	// promise is the record that the signer stores on disk before it signs. It holds the
	// SHA-512 of the signed bytes, and the decision that the signature names. If the same
	// bytes were decided before, that can be an older decision than the one in the request.
	promise promise.Promise
	// created is the time of that decision, and also the time of the signature.
	created attest.Time
	// notations tell the reader of an OpenPGP signature where its evidence is.
	notations []openpgp.Notation
	// logged is true if the log already reports the signature. That happens when a request reaches this
	// signer after another signer has answered it.
	logged bool

	// Exactly one of these three fields is set. It is the content to sign.
	file    *hashedFile
	index   []byte // the whole file of a repository index
	program *efiProgram
}

// hashedFile is a file that the signer never sees. The state of SHA-512 after the file's last byte is
// enough for an OpenPGP signature. Package openpgp compares the state with the promised SHA-512.
type hashedFile struct {
	state attest.State
	size  int64
}

// efiProgram is the content of a Secure Boot signature.
type efiProgram struct {
	digest      attest.Digest // the program's Authenticode digest
	description string        // tells the reader where the evidence is
}

// cacheKey returns the key of the signature in the [signatureCache]: its certificate, the
// digest of the signed bytes, its decision and its kind.
func (o order) cacheKey() string {
	return o.certificate + string(o.promise.SHA512[:]) + string(o.promise.Decision.Statement[:]) + string(o.kind)
}

// signWithKey makes the signature that o describes with the certificate's key in the
// device.
//
// IMPORTANT: this is the only function of a running signer that uses a key of the device,
// and it checks no permission. Only step 3 of [Signer.execute] may lead here.
// TestOnlyListedFunctionsUseADeviceKey enforces both rules.
func signWithKey(ctx context.Context, certificate signatory, o order) ([]byte, error) {
	switch c := certificate.(type) {
	case Certificate:
		deviceKey := key.Signer(ctx, c.Key)
		options := openpgp.Options{Created: o.created.Time(), Notations: o.notations}
		switch {
		case o.kind == attest.DetachedBinary && o.file != nil:
			return openpgp.SignState(c.Certificate, deviceKey, o.file.state, uint64(o.file.size), o.promise.SHA512, options)
		case o.kind == attest.DetachedBinary && o.index != nil:
			return openpgp.SignBytes(c.Certificate, deviceKey, o.index, options)
		case o.kind == attest.Cleartext && o.index != nil:
			return openpgp.SignText(c.Certificate, deviceKey, o.index, options)
		}
	case secureBoot:
		if o.kind == attest.Authenticode && o.program != nil {
			return authenticode.Sign(c.certificate, key.SHA256Signer(ctx, c.key), o.program.digest, o.program.description)
		}
	}
	return nil, refusal(bus.KindInternal, "certificate %s cannot make a signature of kind %q over this content", o.certificate, o.kind)
}
