package sequencer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/metric"
	"github.com/reprosign/reprosign/internal/service/observe"
)

const (
	// batchSize limits the entries that one transaction adds to the tree, and so how long it locks the log's
	// state row.
	batchSize = 1024

	// pollInterval is how often the sequencer looks for entries without a notification. A notification is lost
	// if the replica that was about to integrate the entry fails.
	pollInterval = 5 * time.Second
	// recheckInterval replaces pollInterval after a notification, because the replica that has integrated the
	// entry may be unable to reach the witnesses.
	recheckInterval = time.Second

	// firstPause and longPause bound the backoff after a failed Drain.
	firstPause = 100 * time.Millisecond
	longPause  = 10 * time.Second

	// maxBatches limits the batches under one checkpoint when the log has witnesses, so that a log under
	// constant load still publishes checkpoints.
	maxBatches = 100

	// idleTimeout is how long connections to witnesses are kept for the next checkpoint.
	idleTimeout = 5 * time.Minute
)

// Store is the part of the database that the sequencer uses. Its methods may be called from
// several replicas at once.
//
// An entry passes through three stages. The transaction that creates it adds it to an
// outbox. Integrate appends it to the tree. Publish or PublishSeen then stores a signed
// checkpoint that covers it, which makes it public.
type Store interface {
	// Listen notifies the sequencer when entries are waiting, and once after each connection or reconnection.
	Listen(ctx context.Context) (<-chan coordinator.Topic, error)
	// Policies returns the policies with a serial above after, oldest first.
	Policies(ctx context.Context, after uint64) ([]*attest.Envelope, error)

	// The tree and its checkpoints.

	// Integrate moves up to limit leaves from the outbox into the tree, and returns their
	// number. It calls grow inside one transaction that locks the log's state row. It
	// returns 0 if the outbox is empty, or if another replica is integrating.
	Integrate(ctx context.Context, limit int, grow coordinator.Grow) (int, error)
	// Committed returns the current tree, which no failover can lose, and whether a
	// checkpoint of its size is stored. Callers must sign only a tree that Committed has
	// returned.
	Committed(ctx context.Context) (tree coordinator.Tree, published bool, err error)
	// Publish stores note, the signed checkpoint of a committed tree. In the same
	// transaction, it moves the releases in the state [bus.StateAgreed] whose decisions the
	// checkpoint newly covers to [bus.StateLogged], and creates their signing jobs.
	//
	// Publishing the same tree again changes nothing, even with different cosignatures. A
	// different tree of the same size returns [coordinator.ErrForked].
	Publish(ctx context.Context, tree coordinator.Tree, note []byte) error
	// PublishSeen is like Publish for a checkpoint that the required witnesses have
	// cosigned. It calls seen.Confirm for each release that it would mark as logged. A
	// release that was decided too late by the witnesses' time expires instead, and its
	// request gets another attempt if any is left.
	PublishSeen(ctx context.Context, tree coordinator.Tree, note []byte, seen coordinator.Seen) error
	// Await sets reason as the status text of the releases that are decided but not yet
	// logged. It may skip releases that another transaction has locked.
	Await(ctx context.Context, reason string) error
	// Covering returns the smallest stored checkpoint that covers the entry at index,
	// with its original cosignatures. If witnessedOnly is true, it considers only
	// checkpoints that PublishSeen stored. It returns [coordinator.ErrNotFound] if there is none.
	Covering(ctx context.Context, index int64, witnessedOnly bool) (coordinator.Tree, []byte, error)
	// Renew stores note, the newest checkpoint with fresh cosignatures from the time at. A
	// checkpoint of this size must already be stored. A renewal that is older than the
	// stored one is ignored.
	Renew(ctx context.Context, size int64, note []byte, at attest.Time) error
	// Checkpoint returns the newest stored checkpoint, with its latest cosignatures. It
	// returns [coordinator.ErrNotFound] if there is none.
	Checkpoint(ctx context.Context) (coordinator.Tree, []byte, error)
	// Tiles returns the data of tiles, in the same order. A result may have more hashes
	// than requested. It returns [coordinator.ErrNotFound] if a tile is missing or has fewer.
	Tiles(ctx context.Context, tiles []tlog.Tile) ([][]byte, error)

	// Forks.
	//
	// A disproof is a checkpoint that contradicts the database. It is stored so that the
	// evidence of a fork survives a restart.

	// KeepDisproof stores note, a signed checkpoint, and the name of the party that
	// presented it, who. It replaces a different checkpoint that was stored earlier.
	KeepDisproof(ctx context.Context, who string, note []byte) error
	// Disproof returns the values that KeepDisproof stored last. note is nil if there are
	// none.
	Disproof(ctx context.Context) (who string, note []byte, err error)

	// The witnesses' rate limits, which all replicas share.

	// BeginWitnessRound lets one caller in each interval contact the witnesses. It returns
	// 0 to that caller, and the remaining time to all others.
	BeginWitnessRound(ctx context.Context, interval time.Duration) (wait time.Duration, err error)
	// PauseWitness records that a witness must get no requests for the duration pause. key
	// is the witness's verifier key.
	PauseWitness(ctx context.Context, key string, pause time.Duration) error
	// WitnessPauses returns the remaining time of each current pause, by verifier key.
	WitnessPauses(ctx context.Context) (map[string]time.Duration, error)
}

// Config holds the dependencies and settings of a sequencer.
type Config struct {
	Store Store
	// Key is the log's key. It must be an Ed25519 key, and its name is the log's origin.
	Key attest.SigningKey
	// Trust has the policies. The newest policy names the log's key and its witnesses. If Trust is nil, the
	// log has no policy and no witnesses.
	Trust *policy.Chain
	// KeyOf returns the private key for a log key that a newer policy names. If KeyOf is nil, the sequencer
	// has only Key.
	KeyOf func(attest.VerifierKey) (attest.SigningKey, error)
	// Witnesses are the addresses of the policy's witnesses. The sequencer never contacts a witness that no
	// policy names.
	Witnesses []Endpoint
	// Timeout bounds one exchange with a witness; zero means DefaultTimeout.
	Timeout time.Duration
	Log     *slog.Logger // nil discards
}

// Sequencer adds entries to the log's tree (it integrates them), signs checkpoints, and makes proofs. Any
// number of sequencers may use one store, if they have the same log key. It is safe for concurrent use.
//
// The sequencers of one store are called replicas. A round of sequencing is one pass of
// [Sequencer.Drain]: integrate, then publish. To publish, a sequencer may need rounds of
// requests to the witnesses. The log is forked if the database does not continue what was
// signed, for example after a restore from an old backup.
type Sequencer struct {
	store      Store
	trust      *policy.Chain
	keyOf      func(attest.VerifierKey) (attest.SigningKey, error)
	endpoints  map[string]string // URLs of witnesses, by name
	timeout    time.Duration
	http       *http.Client
	log        *slog.Logger
	metrics    *metrics
	rounds     observe.Rounds
	inFlight   sync.WaitGroup // running exchanges with witnesses
	proofTiles tileCache
	delay      atomic.Value                     // the string that Delay returns
	forked     atomic.Bool                      // the value that Halted returns
	findings   atomic.Pointer[[]health.Finding] // health findings of the last round
	disproof   atomic.Pointer[disproof]         // a checkpoint from another party that contradicts the database; set by Compare

	mu  sync.Mutex // held while the sequencer reads the committed tree, signs it, and stores the checkpoint
	key attest.SigningKey
	// lastRule holds the policy's log key and witnesses, as publish last read them.
	lastRule rule
	// signed is the newest tree that this process knows to be signed, by any replica.
	signed         coordinator.Tree
	signedLoaded   bool                // loadLastSigned has initialized signed
	sizeConfirmed  bool                // the witnesses have confirmed that they know no larger tree than the database's
	disproofLoaded bool                // the sequencer has checked for a stored disproof
	witnesses      map[string]*witness // by verifier key
	lastRoundEnd   time.Time           // when the last round of requests to the witnesses ended
	lastRoundErr   error               // why that round failed; cleared when any replica has published
}

// New returns a sequencer for a log that has no policy and no witnesses.
func New(store Store, key attest.SigningKey, logger *slog.Logger) (*Sequencer, error) {
	return Open(Config{Store: store, Key: key, Log: logger})
}

// Open returns a sequencer for c. It fails if the log key or a witness's endpoint is
// invalid.
func Open(c Config) (*Sequencer, error) {
	if err := checkKey(c.Key); err != nil {
		return nil, err
	}
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	s := &Sequencer{
		store: c.Store, trust: c.Trust, keyOf: c.KeyOf, endpoints: map[string]string{}, timeout: cmp.Or(c.Timeout, DefaultTimeout),
		log: c.Log, metrics: newMetrics(), key: c.Key, witnesses: map[string]*witness{},
		http: httpclient.New(httpclient.Options{Proxy: true, HandshakeTimeout: DefaultTimeout, IdleTimeout: idleTimeout, MaxIdleConns: 1}),
	}
	for _, e := range c.Witnesses {
		if !isWitnessURL(e.URL) {
			return nil, fmt.Errorf("address of witness %s is not of the form https://host/path", e.Name)
		}
		if _, twice := s.endpoints[e.Name]; twice || e.Name == "" {
			return nil, fmt.Errorf("witness %q has no name, or two addresses", e.Name)
		}
		s.endpoints[e.Name] = strings.TrimSuffix(e.URL, "/")
	}
	return s, nil
}

// isWitnessURL reports whether an address is an HTTP or HTTPS URL with a host, and without a query, a fragment
// or credentials.
func isWitnessURL(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	if u.Scheme != "https" && u.Scheme != "http" {
		return false
	}
	return u.Host != "" && u.RawQuery == "" && u.Fragment == "" && u.User == nil
}

func checkKey(key attest.SigningKey) error {
	if err := translog.CheckOrigin(key.Name()); err != nil {
		return fmt.Errorf("log key: %w", err)
	}
	if key.Algorithm() != attest.Ed25519 {
		return fmt.Errorf("log key is %v, must be %v", key.Algorithm(), attest.Ed25519)
	}
	return nil
}

// Alive returns an error if the sequencer hangs. A sequencer whose rounds fail is still alive.
func (s *Sequencer) Alive(ctx context.Context) error { return s.rounds.Check(ctx) }

// Run integrates entries and publishes checkpoints whenever entries are waiting, until ctx ends. It logs
// errors and retries. While the log is forked, it signs nothing but keeps checking the database, because an
// operator may have connected the newest copy of the database.
func (s *Sequencer) Run(ctx context.Context) error {
	topics, err := s.store.Listen(ctx)
	if err != nil {
		return fmt.Errorf("listening for log entries: %w", err)
	}
	defer s.inFlight.Wait()
	defer s.http.CloseIdleConnections()
	timer := time.NewTimer(0)
	defer timer.Stop()
	pauses := retry.Pauses{First: firstPause, Longest: longPause}
	for {
		interval := pollInterval
		select {
		case <-ctx.Done():
			return ctx.Err()
		case topic, open := <-topics:
			// TopicOutbox announces entries that wait for the tree or for a checkpoint.
			if open && topic != coordinator.TopicOutbox {
				continue
			}
			if !open {
				topics = nil // the store closes the channel when ctx ends
			}
			interval = recheckInterval
		case <-timer.C:
		}
		err := s.Drain(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err == nil {
			pauses.Reset()
			timer.Reset(interval)
			continue
		}
		// The policy's interval between checkpoints has not passed, which is not a failure.
		if early, ok := errors.AsType[*earlyError](err); ok {
			timer.Reset(min(early.wait, pollInterval))
			continue
		}
		pause := pauses.Next()
		s.logFailure(ctx, err, pause)
		timer.Reset(pause)
	}
}

// logFailure logs why a round ended early.
func (s *Sequencer) logFailure(ctx context.Context, err error, pause time.Duration) {
	if f, ok := errors.AsType[*fork](err); ok && f.note != nil {
		s.log.ErrorContext(ctx, "checkpoint of another history", slog.String("checkpoint", string(f.note)))
	}
	var missing *missingError
	switch {
	case errors.Is(err, coordinator.ErrForked):
		s.log.ErrorContext(ctx, "log forked, nothing is signed any more", slog.Any("reason", err))
	case errors.As(err, &missing):
		s.log.WarnContext(ctx, "checkpoint not published", slog.Duration("pause", pause), slog.Any("reason", err))
	default:
		s.log.WarnContext(ctx, "sequencing interrupted", slog.Duration("pause", pause), slog.Any("reason", err))
	}
}

// Drain integrates all waiting entries, and publishes checkpoints that cover them. It
// publishes one checkpoint for each batch, or one for up to a hundred batches if the log
// has witnesses. It fails if it needs cosignatures before the policy's interval between
// checkpoints has passed.
func (s *Sequencer) Drain(ctx context.Context) error {
	for {
		n, err := s.integrate(ctx)
		if err == nil {
			err = s.publish(ctx)
		}
		// A witness has cosigned a larger tree for another replica, so start again from
		// that tree.
		if errors.Is(err, errOvertaken) {
			continue
		}
		// After a fork or an unexpected error, the next connection may reach an older
		// copy of the database. So have the witnesses confirm its size again before
		// signing.
		if err != nil && !isWaiting(err) {
			s.forgetConfirmedSize()
		}
		s.metrics.recordDrain(err)
		s.updateFindings(err)
		if err != nil {
			return err
		}
		// The queue was empty after the last batch. Any entry that came later has its own notification.
		if n < batchSize {
			return nil
		}
	}
}

// isWaiting reports whether err only means that too few witnesses have responded, or that
// the interval between checkpoints has not passed.
func isWaiting(err error) bool {
	return errors.As(err, new(*missingError)) || errors.As(err, new(*earlyError))
}

// integrate adds one batch of entries to the tree, and returns the number of entries. If the log has
// witnesses, publishing is slow, so it adds up to maxBatches batches.
func (s *Sequencer) integrate(ctx context.Context) (int, error) {
	limit := 1
	if s.trust != nil && !s.trust.Newest().Witnesses.IsZero() {
		limit = maxBatches
	}
	total := 0
	for range limit {
		end := s.rounds.Begin("adding entries to the log")
		n, err := s.store.Integrate(ctx, batchSize, grow)
		end()
		if err != nil {
			return total, err
		}
		total += n
		if n < batchSize {
			break
		}
	}
	return total, nil
}

// Delay implements [coordinator.Prover]. It returns why the log waits or is halted, or ""
// once publishing has succeeded.
func (s *Sequencer) Delay() string {
	why, _ := s.delay.Load().(string)
	return why
}

const halted = "halted: log forked, the database does not continue what was signed"

// Halted reports whether an attempt to publish a checkpoint has found the log forked, which
// means that the database does not continue what was signed. It is reset when a later
// attempt succeeds or only has to wait for witnesses or for the checkpoint interval.
func (s *Sequencer) Halted() bool { return s.forked.Load() }

// publish signs the committed tree and stores the checkpoint, unless a replica has already
// done so. If it must wait for witnesses or for the checkpoint interval, or if the log is
// forked, it records that reason for the status of the decided releases.
func (s *Sequencer) publish(ctx context.Context) error {
	defer s.rounds.Begin("publishing a checkpoint")()
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.publishLocked(ctx)
	if errors.Is(err, errOvertaken) {
		return err
	}
	switch {
	case err == nil:
		s.lastRoundErr = nil
		s.delay.Store("")
		s.forked.Store(false)
		return nil
	case isWaiting(err):
		s.delay.Store(err.Error())
		s.forked.Store(false)
		// Await does not wait. It sets the status text of the releases that are decided but
		// not yet logged.
		if storeErr := s.store.Await(ctx, "decided, "+err.Error()); storeErr != nil {
			return storeErr
		}
	case errors.Is(err, coordinator.ErrForked):
		s.delay.Store(halted)
		s.forked.Store(true)
		err = errors.Join(err, s.store.Await(ctx, "decided, but the log is "+halted))
	}
	return err
}

// publishLocked checks that the database continues everything that the log has signed, and only then signs a
// checkpoint. Two checkpoints that contradict each other would fork the log. The caller holds s.mu.
func (s *Sequencer) publishLocked(ctx context.Context) error {
	// Load the newest policy's log key and witnesses. This may add policies to s.trust,
	// and replace s.key.
	r, err := s.rule(ctx)
	if err != nil {
		return err
	}
	s.lastRule = r

	// Check the database's tree against three sources: the last tree that this process
	// knows to be signed, a contradicting checkpoint from [Sequencer.Compare], and the
	// sizes that the witnesses have cosigned.
	if err := s.loadLastSigned(ctx); err != nil {
		return err
	}
	tree, published, err := s.store.Committed(ctx)
	if err != nil {
		return err
	}
	if err := s.checkExtendsSigned(ctx, tree); err != nil {
		return err
	}
	if err := s.recheckDisproof(ctx, r); err != nil {
		return err
	}
	if published {
		s.signed = tree
	}
	// Ask the witnesses for their tree size even if there is nothing to sign, so that an
	// old copy of the database does not look ready.
	if err := s.checkSizeWithWitnesses(ctx, r); err != nil {
		return err
	}
	if published {
		// The tree has its checkpoint, but that may need new cosignatures.
		return s.renew(ctx, r, tree)
	}

	// Sign the tree. Storing the checkpoint makes it public, so if the policy has
	// witnesses, their cosignatures come first.
	note, err := translog.Checkpoint{Origin: r.key.Name(), Size: tree.Size, Root: tree.Root}.Sign(r.key)
	if err != nil {
		return err
	}
	if !r.witnessed() {
		err = s.store.Publish(ctx, tree, note)
	} else {
		var at attest.Time
		note, at, err = s.collectCosignatures(ctx, r, tree, note)
		if err != nil {
			return err
		}
		err = s.store.PublishSeen(ctx, tree, note, s.newSeen(note, at))
	}
	if err != nil {
		return err
	}
	s.signed = tree
	s.metrics.recordPublished(tree)
	s.log.DebugContext(ctx, "checkpoint published", slog.Int64("size", tree.Size))
	return nil
}

// loadLastSigned reads and verifies the newest stored checkpoint, once after the start.
func (s *Sequencer) loadLastSigned(ctx context.Context) error {
	if s.signedLoaded {
		return nil
	}
	stored, note, err := s.store.Checkpoint(ctx)
	if errors.Is(err, coordinator.ErrNotFound) {
		// The log has no checkpoint yet, so start from the empty tree.
		s.signed = coordinator.Tree{Root: tlog.Hash(attest.SHA256(nil))}
		s.signedLoaded = true
		return nil
	}
	if err != nil {
		return err
	}
	c, err := s.openStored(ctx, note)
	if err != nil {
		return err
	}
	if c.Size != stored.Size || c.Root != stored.Root {
		return fmt.Errorf("%w: checkpoint of size %d is stored under size %d", coordinator.ErrForked, c.Size, stored.Size)
	}
	s.signed = stored
	s.signedLoaded = true
	return nil
}

// checkExtendsSigned checks that tree continues the last tree that was signed. The sequencer must not sign the
// tree of a database that was restored from an older backup, or changed by hand.
func (s *Sequencer) checkExtendsSigned(ctx context.Context, tree coordinator.Tree) error {
	old := s.signed
	switch {
	case tree.Size < old.Size:
		return &fork{why: fmt.Sprintf("size %d was signed, the database has %d", old.Size, tree.Size)}
	// No proof is needed if the tree is unchanged, or if the signed tree was empty.
	case tree.Size == old.Size && tree.Root == old.Root, old.Size == 0:
		return nil
	}
	proof, err := s.consistency(ctx, tree.Size, old.Size)
	if err != nil {
		return err
	}
	if err := tlog.CheckTree(proof, tree.Size, tree.Root, old.Size, old.Root); err != nil {
		return fmt.Errorf("%w: size %d does not extend size %d: %w", coordinator.ErrForked, tree.Size, old.Size, err)
	}
	return nil
}

// grow implements [coordinator.Grow]. It appends leaves to the tree old, and returns the
// new tree and the tiles that have changed. It fails with [coordinator.ErrForked] if the
// stored tiles do not hash to old's root.
func grow(old coordinator.Tree, leaves []tlog.Hash, read func([]tlog.Tile) ([][]byte, error)) (coordinator.Tree, []coordinator.Tile, error) {
	hashes := newTileHashes(read)
	root, err := tlog.TreeHash(old.Size, hashes)
	if err != nil {
		return coordinator.Tree{}, nil, err
	}
	if root != old.Root {
		return coordinator.Tree{}, nil, fmt.Errorf("%w: the stored tiles of size %d do not have the stored root", coordinator.ErrForked, old.Size)
	}
	for i, leaf := range leaves {
		n := old.Size + int64(i)
		newHashes, err := tlog.StoredHashesForRecordHash(n, leaf, hashes)
		if err != nil {
			return coordinator.Tree{}, nil, err
		}
		first := tlog.StoredHashIndex(0, n)
		for k, h := range newHashes {
			hashes.fresh[first+int64(k)] = h
		}
	}
	tree := coordinator.Tree{Size: old.Size + int64(len(leaves))}
	if tree.Root, err = tlog.TreeHash(tree.Size, hashes); err != nil {
		return coordinator.Tree{}, nil, err
	}
	var tiles []coordinator.Tile
	for _, t := range tlog.NewTiles(translog.TileHeight, old.Size, tree.Size) {
		data, err := tlog.ReadTileData(t, hashes)
		if err != nil {
			return coordinator.Tree{}, nil, err
		}
		tiles = append(tiles, coordinator.Tile{Level: t.L, N: t.N, Data: data})
	}
	return tree, tiles, nil
}

// tileHashes is a [tlog.HashReader] over the stored tiles of the log's Merkle tree, and
// over fresh, the hashes that are not stored yet, by their [tlog.StoredHashIndex]. It keeps
// the tiles that it has read.
type tileHashes struct {
	fresh map[int64]tlog.Hash
	tiles map[tileKey][]byte
	read  func([]tlog.Tile) ([][]byte, error)
}

type tileKey struct {
	level int
	n     int64
}

func newTileHashes(read func([]tlog.Tile) ([][]byte, error)) *tileHashes {
	return &tileHashes{fresh: map[int64]tlog.Hash{}, tiles: map[tileKey][]byte{}, read: read}
}

// ReadHashes implements tlog.HashReader.
func (r *tileHashes) ReadHashes(indexes []int64) ([]tlog.Hash, error) {
	if err := r.fetch(indexes); err != nil {
		return nil, err
	}
	out := make([]tlog.Hash, len(indexes))
	for i, index := range indexes {
		if h, ok := r.fresh[index]; ok {
			out[i] = h
			continue
		}
		t := tlog.TileForIndex(translog.TileHeight, index)
		data := r.tiles[tileKey{t.L, t.N}]
		t.W = len(data) / tlog.HashSize // TileForIndex gives the least width that holds the hash
		var err error
		if out[i], err = tlog.HashFromTile(t, data, index); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// fetch reads the tiles that are missing for indexes.
func (r *tileHashes) fetch(indexes []int64) error {
	missing := map[tileKey]tlog.Tile{}
	for _, index := range indexes {
		if _, ok := r.fresh[index]; ok {
			continue
		}
		t := tlog.TileForIndex(translog.TileHeight, index)
		k := tileKey{t.L, t.N}
		// A tile is missing if the cached data is narrower than t. Request each tile once,
		// in the greatest width that is needed.
		if len(r.tiles[k]) < t.W*tlog.HashSize && missing[k].W < t.W {
			missing[k] = t
		}
	}
	if len(missing) == 0 {
		return nil
	}
	want := make([]tlog.Tile, 0, len(missing))
	for _, t := range missing {
		want = append(want, t)
	}
	data, err := r.read(want)
	if err != nil {
		return err
	}
	for i, t := range want {
		r.tiles[tileKey{t.L, t.N}] = data[i]
	}
	return nil
}

// metrics holds the sequencer's Prometheus metrics.
type metrics struct {
	*metric.Set

	size, last, forked     prometheus.Gauge
	exchanges              *prometheus.CounterVec
	up, cosigned, disputes *prometheus.GaugeVec
}

func newMetrics() *metrics {
	set := &metric.Set{Subsystem: "log"}
	return &metrics{
		Set:       set,
		size:      set.Gauge("published_size", "Entries under the newest checkpoint that this process published."),
		last:      set.Gauge("published_seconds", "When this process published it, Unix time. Alarm when old while entries wait."),
		forked:    set.Gauge("forked", "1 while the database does not continue what was signed: nothing is signed. Alarm on 1."),
		exchanges: set.CounterVec("witness_exchanges_total", "Exchanges with witnesses, by how they ended: ok or failed.", "witness", "result"),
		up:        set.GaugeVec("witness_up", "1 if the last exchange with a witness succeeded. Alarm when too few are left for the quorum.", "witness"),
		cosigned:  set.GaugeVec("witness_cosigned_seconds", "When a witness cosigned last, Unix time.", "witness"),
		disputes:  set.GaugeVec("witness_disputes", "1 if a witness says that it cosigned another history. Alarm on 1.", "witness"),
	}
}

// Collectors returns the sequencer's metrics.
func (s *Sequencer) Collectors() []prometheus.Collector { return s.metrics.Collectors() }

// recordDrain records whether err, the result of a round of sequencing, reports a fork.
func (m *metrics) recordDrain(err error) {
	m.forked.Set(gaugeValue(errors.Is(err, coordinator.ErrForked)))
}

func (m *metrics) recordPublished(tree coordinator.Tree) {
	m.size.Set(float64(tree.Size))
	m.last.Set(float64(time.Now().Unix()))
}

// recordExchange records the result of an exchange with w. It ignores an exchange that
// failed because ctx was canceled.
func (m *metrics) recordExchange(ctx context.Context, w *witness, err error) {
	name := w.key.Name()
	if err != nil && errors.Is(context.Cause(ctx), context.Canceled) {
		return
	}
	result := "ok"
	if err != nil {
		result = "failed"
	}
	var c *contradiction
	m.exchanges.WithLabelValues(name, result).Inc()
	m.up.WithLabelValues(name).Set(gaugeValue(err == nil))
	m.disputes.WithLabelValues(name).Set(gaugeValue(errors.As(err, &c)))
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.cosignedAt.IsZero() {
		m.cosigned.WithLabelValues(name).Set(float64(w.cosignedAt))
	}
}

func gaugeValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
