package program_test

import (
	"context"
	"os"

	"github.com/reprosign/reprosign/internal/service/program"
)

// The main function of a program that runs until it gets a signal.
func Example() {
	type settings struct {
		Listen string      `toml:"listen" help:"address for metrics and health"`
		Log    program.Log `toml:"log"`
	}
	serve := func(ctx context.Context, s settings) error {
		p, err := program.New(s.Log, s.Listen)
		if err != nil {
			return err
		}
		return p.Run(ctx, func(ctx context.Context, ready func()) error {
			ready()
			<-ctx.Done()
			return nil
		})
	}
	defaults := settings{Listen: "127.0.0.1:9464", Log: program.Log{Format: "text", Level: "info"}}
	os.Exit(program.Main(program.Command(os.Environ(), "reprosign-idle", "Wait for a signal", defaults, serve)))
}
