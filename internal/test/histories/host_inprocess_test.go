package histories_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/publish"
	"github.com/reprosign/reprosign/internal/repo/rollback"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// runInProcess is a [program] that runs in the test's process, which avoids linking and
// starting reprosign. Like the real commands, it only parses the flags, calls the product's
// code, and prints.
func (v *vendor) runInProcess(ctx context.Context, busURL string, args []string) outcome {
	var out console
	err := v.execute(ctx, busURL, args, &out)
	if err != nil {
		out.printf("error: %v", err)
	}
	for _, advice := range failure.Advice(err) {
		out.printf("hint: %s", advice)
	}
	return outcome{failure.StatusOf(err), out.text.String()}
}

func (v *vendor) execute(ctx context.Context, busURL string, args []string, out *console) error {
	config := v.ConnConfig(bus.Identity{Role: bus.RolePublisher, Name: v.Publisher.Name()})
	config.URL = busURL
	connect := func(ctx context.Context) (*bus.Conn, error) { return bus.Connect(ctx, config) }
	conn, err := connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	c := &publisher.Client{
		Conn: conn, Name: v.Publisher.Name(), Key: v.Publisher, Policy: v.Version, Progress: out.printEvent, Clock: &v.clock,
		Trust: evidence.Trust{Policy: v.Envelope, History: v.policies[:len(v.policies)-1]},
	}
	c.SetTimeout(testkit.Patience)
	admins := statement.Client{
		Connect: connect, Newest: func(context.Context, *bus.Conn) (*policy.Version, error) { return v.Version, nil },
		Note: out.printf, Warn: out.printf, Done: out.printf,
		Hint: func(format string, args ...any) { out.printf("hint: "+format, args...) },
	}
	switch args[0] {
	case "publish":
		return publish.Run(ctx, c, parsePublication(args[1:]), out.printResult)
	case "rollback":
		return rollback.Run(ctx, admins, c, parseRollback(args[1:]), out.printResult)
	}
	return fmt.Errorf("the test does not know the command %s", args[0])
}

// skippingClock is a [publisher.Clock] that jumps ahead instead of sleeping.
type skippingClock struct{ skipped atomic.Int64 }

func (c *skippingClock) Now() time.Time { return time.Now().Add(time.Duration(c.skipped.Load())) }

func (c *skippingClock) Sleep(ctx context.Context, d time.Duration) error {
	c.skipped.Add(int64(max(d, 0)))
	return ctx.Err()
}

func parsePublication(args []string) (p publish.Change) {
	flags := indexFlags(&p.Name)
	flags.StringVar(&p.Remote, "remote", "", "")
	flags.StringVar(&p.Keep, "keep", "", "")
	flags.StringArrayVar(&p.Remove, "remove", nil, "")
	flags.StringArrayVar(&p.Fields, "field", nil, "")
	flags.BoolVar(&p.Supersede, "supersede", false, "")
	flags.BoolVar(&p.Restore, "restore", false, "")
	flags.BoolVar(&p.AcceptsLosses, "yes", false, "")
	prune := flags.Duration("prune", 0, "")
	_ = flags.Parse(args) // It panics on an error.
	if flags.Changed("prune") {
		p.Prune = prune
	}
	p.Add = flags.Args()
	if p.Remote == "" {
		p.Dir, p.Add = p.Add[0], p.Add[1:]
	}
	return p
}

func parseRollback(args []string) (q rollback.Options) {
	flags := indexFlags(&q.Index)
	flags.StringVar(&q.Remote, "remote", "", "")
	flags.StringVar(&q.Reason, "reason", "", "")
	flags.StringArrayVar(&q.Keys, "key", nil, "")
	_ = flags.Parse(args) // It panics on an error.
	q.Packages = flags.Args()
	return q
}

func indexFlags(name *signindex.Name) *pflag.FlagSet {
	flags := pflag.NewFlagSet("reprosign", pflag.PanicOnError)
	flags.StringVar(&name.Suite, "suite", "", "")
	flags.StringVar(&name.Index, "index", "", "")
	return flags
}

// console collects the output of a command. It is safe for concurrent use.
type console struct {
	mu   sync.Mutex
	text strings.Builder
}

func (c *console) printf(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fmt.Fprintf(&c.text, format+"\n", args...)
}

func (c *console) printEvent(e publisher.Event) {
	if e.Kind == publisher.Note || e.Kind == publisher.Warning || e.Kind == publisher.Hint {
		c.printf("%s", e.Text)
	}
}

func (c *console) printResult(r *signindex.Result) error {
	if r.Verdict != nil {
		for _, problem := range r.Verdict.Problems {
			c.printf("refused: %s", problem)
		}
	}
	for _, change := range r.Changes {
		c.printf("%v", change)
	}
	for _, file := range r.LeftWithoutSuccessor() {
		c.printf("unlisted: %s", file)
	}
	return nil
}
