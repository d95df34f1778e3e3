package main

import (
	"context"
	"fmt"

	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/coordinator/webhook"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// openWebhooks returns the loop that delivers events to the configured webhooks. If there
// are none, the loop returns immediately.
func openWebhooks(s settings.Coordinator, w *store.Writer, p *daemon.Program) (func(context.Context) error, error) {
	c := webhook.Config{Store: w, Public: s.PublicURL, Log: p.Log}
	for _, hook := range s.Webhooks {
		if hook.URL == "" {
			continue
		}
		key, err := config.LoadKey(hook.Key, "webhook")
		if err != nil {
			return nil, err
		}
		c.Receivers = append(c.Receivers, webhook.Receiver{URL: hook.URL, Key: key, Suites: hook.Suites})
	}
	if len(c.Receivers) == 0 {
		return func(context.Context) error { return nil }, nil
	}
	sender, err := webhook.New(c)
	if err != nil {
		return nil, fmt.Errorf("reading the settings: %w", err)
	}
	p.Measure(sender)
	return sender.Run, nil
}
