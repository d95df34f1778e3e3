package daemon_test

import (
	"context"
	"os"

	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// The main function of a program that runs until it gets a signal.
func Example() {
	type options struct {
		Listen string       `toml:"listen" help:"address for metrics and health"`
		Log    settings.Log `toml:"log"`
	}
	serve := func(ctx context.Context, s options) error {
		p, err := daemon.New(s.Log, s.Listen)
		if err != nil {
			return err
		}
		return p.Run(ctx, func(ctx context.Context, ready func()) error {
			ready()
			<-ctx.Done()
			return nil
		})
	}
	defaults := options{Listen: "127.0.0.1:9464", Log: settings.Log{Format: "text", Level: "info"}}
	os.Exit(daemon.Main(daemon.Command(os.Environ(), "reprosign-idle", "Wait for a signal", defaults, serve)))
}
