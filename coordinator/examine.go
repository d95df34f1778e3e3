package coordinator

import (
	"cmp"
	"context"
	"crypto/x509"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/health"
)

const (
	// examinePause is the time between two examinations while nobody asks.
	examinePause = 5 * time.Second
	// signerGrace is how long no signer may answer until the coordinator is not ready. Signers
	// are restarted, and scripts start them when the coordinator is ready.
	signerGrace = time.Minute
	// busGrace is the same for the bus, which may be restarted for a new policy.
	busGrace = 15 * time.Second
)

// ExaminerConfig is what an [Examiner] needs.
type ExaminerConfig struct {
	// Trust is the chain that the [Coordinator] extends.
	Trust     *policy.Chain
	Key       attest.VerifierKey // the opening key
	Sequencer interface {
		Findings() []health.Finding
		// Compare halts the log if a checkpoint proves that the database is an old copy.
		Compare(ctx context.Context, who string, note []byte) error
	}
	Bus interface {
		SignerHealth(ctx context.Context) (bus.Health, error)
		CheckStreams(ctx context.Context) error
		ServerCertificate() *x509.Certificate
	}
	Reader interface {
		StuckReader
		Work(ctx context.Context) (map[string]WorkView, error)
		Counts(ctx context.Context) (map[string]map[State]int, error)
	}
	Store interface {
		// PublishFindings replaces those that the dashboard shows.
		PublishFindings(ctx context.Context, findings []health.Finding) error
		DiskFull() bool
		// Signing counts the releases whose decisions are logged and that wait for signatures.
		Signing(ctx context.Context) (int, error)
		// Unsignable describes at most limit logged releases whose signatures keep failing or were refused.
		Unsignable(ctx context.Context, limit int) (Stuck, error)
	}
	// Directories are those whose disks must not be full, by what is stored there.
	Directories map[string]string
	Log         *slog.Logger // nil discards
}

// Examiner collects what is wrong with the whole installation or ends soon. It is safe for
// concurrent use.
type Examiner struct {
	config  ExaminerConfig
	others  *health.Recent
	started time.Time

	// Only the checks of others use these.
	answered time.Time        // when a signer did last, or the examiner was made
	signer   []health.Finding // its last answer
	stored   time.Time        // when the bus had its streams last, or the examiner was made
}

// NewExaminer returns an examiner. Call [Examiner.Run] for the dashboard's sake.
func NewExaminer(c ExaminerConfig) *Examiner {
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	now := time.Now()
	e := &Examiner{config: c, started: now, answered: now, stored: now}
	e.others = health.NewRecent(func(ctx context.Context) []health.Finding {
		// Side by side, so that one that hangs does not make the others fail.
		var signer, streams, work []health.Finding
		var all sync.WaitGroup
		all.Go(func() { signer = e.examineSigner(ctx) })
		all.Go(func() { streams = e.examineStreams(ctx) })
		all.Go(func() { work = e.examineWork(ctx) })
		all.Wait()
		return slices.Concat(signer, streams, work)
	})
	return e
}

// Findings returns the findings of coordinator and signer, within two seconds.
func (e *Examiner) Findings(ctx context.Context) []health.Finding {
	others := e.others.Findings(ctx) // first, since the signer's checkpoint can halt the log
	now := time.Now()
	newest := e.config.Trust.Newest()
	own := slices.Concat(health.OfPolicy(&newest.Policy, now), health.OfOwnKey("coordinator", e.config.Key, newest.CoordinatorKey))
	for what, dir := range e.config.Directories {
		own = append(own, health.OfDisk(what, dir))
	}
	if e.config.Store.DiskFull() {
		own = append(own, health.FullDisk(health.DatabaseDisk, "PostgreSQL says so"))
	}
	if c := e.config.Bus.ServerCertificate(); c != nil {
		own = append(own, health.OfBusCertificate(c, now))
	}
	return health.Merge(own, e.config.Sequencer.Findings(), others)
}

func (e *Examiner) examineSigner(ctx context.Context) []health.Finding {
	h, err := e.config.Bus.SignerHealth(ctx)
	switch {
	case bus.KindOf(err) == bus.KindInvalid:
		e.answered, e.signer = time.Now(), nil
		return []health.Finding{{
			Level: health.Warning, Topic: health.Signer, Text: "the signer is an older version, which does not report when its certificates expire", Advice: "upgrade it",
		}}
	case err != nil:
		away := health.Finding{
			Level: health.Problem, Topic: health.Signer, Text: "no signer answers", Detail: err.Error(),
			Advice: "start the signer; if it runs, its /readyz says what it waits for",
		}
		if time.Since(e.answered) > signerGrace {
			away.Level = health.Stopped
		}
		// Certificates end whether or not their signer answers.
		return append(slices.DeleteFunc(slices.Clone(e.signer), func(f health.Finding) bool { return f.Ends.IsZero() }), away)
	}
	e.compare(ctx, "the signer", h.Checkpoint)
	// The coordinator has a new policy first, and judges it itself.
	e.answered, e.signer = time.Now(), slices.DeleteFunc(h.Findings, health.Finding.FromPolicy)
	return e.signer
}

func (e *Examiner) compare(ctx context.Context, who string, checkpoint []byte) {
	if len(checkpoint) == 0 {
		return
	}
	if err := e.config.Sequencer.Compare(ctx, who, checkpoint); err != nil {
		e.config.Log.DebugContext(ctx, "comparing a checkpoint with the database failed", slog.Any("reason", err))
	}
}

func (e *Examiner) examineStreams(ctx context.Context) []health.Finding {
	err := e.config.Bus.CheckStreams(ctx)
	if err == nil {
		e.stored = time.Now()
	}
	if err == nil || time.Since(e.stored) < busGrace {
		return nil
	}
	return []health.Finding{{
		Level: health.Stopped, Topic: health.Bus, Text: "the bus cannot store tasks and votes", Detail: err.Error(),
		Advice: "check the NATS server and its disk, then restart it and the coordinator",
	}}
}

// Run keeps the dashboard's findings up to date, and logs those that change, until ctx ends.
func (e *Examiner) Run(ctx context.Context) error {
	var before []health.Finding
	for {
		public := slices.DeleteFunc(health.WithoutDetails(e.Findings(ctx)), func(f health.Finding) bool { return !f.ForEverybody() })
		for _, f := range public {
			if !slices.Contains(before, f) {
				e.config.Log.WarnContext(ctx, "the installation needs attention", slog.String("finding", f.Text), slog.String("advice", f.Advice))
			}
		}
		before = public
		if err := e.config.Store.PublishFindings(ctx, public); err != nil && ctx.Err() == nil {
			e.config.Log.DebugContext(ctx, "storing the findings for the dashboard failed", slog.Any("reason", err))
		}
		if err := retry.Sleep(ctx, examinePause); err != nil {
			return err
		}
	}
}

// Answering returns api with the answer to [bus.Conn.Health].
func (e *Examiner) Answering(api bus.Coordinator) bus.Coordinator { return examined{api, e} }

type examined struct {
	bus.Coordinator

	examiner *Examiner
}

// Health implements [bus.HealthAPI].
func (x examined) Health(ctx context.Context, q bus.HealthRequest) bus.Health {
	x.examiner.compare(ctx, "a rebuilder", q.Checkpoint)
	return bus.Health{Findings: health.WithoutDetails(x.examiner.Findings(ctx))}
}
