package monitor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/base/retry"
)

// Limits for posting an alarm to the webhook.
const (
	webhookTimeout  = 10 * time.Second
	webhookAttempts = 3
)

// webhookSchema identifies the format of the posted JSON.
const webhookSchema = "reprosign/alarm/v1"

// webhook posts alarms as JSON, one in each request.
type webhook struct {
	url    string
	client *http.Client
	pause  time.Duration // delay before the second attempt
}

// post sends a to the webhook, with up to webhookAttempts attempts. Any 2xx status counts
// as success. Errors omit the URL, which may contain a secret.
func (w *webhook) post(ctx context.Context, a Alarm) error {
	body, err := json.Marshal(struct {
		Schema string `json:"schema"`
		Alarm
	}{webhookSchema, a}, json.Deterministic(true))
	if err != nil {
		return fmt.Errorf("posting an alarm: %w", err)
	}
	pauses := retry.Pauses{First: w.pause, Longest: webhookTimeout}
	for attempt := 1; ; attempt++ {
		err := w.postOnce(ctx, body)
		if err == nil || attempt == webhookAttempts || pauses.Wait(ctx) != nil {
			return err
		}
	}
}

func (w *webhook) postOnce(ctx context.Context, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, webhookTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.url, bytes.NewReader(body))
	if err != nil {
		return errors.New("posting an alarm: the address of the webhook is not a valid URL")
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := w.client.Do(req)
	if err != nil {
		return fmt.Errorf("posting an alarm: %w", httpclient.WithoutURL(err))
	}
	defer res.Body.Close()
	if res.StatusCode < 200 || res.StatusCode > 299 {
		return fmt.Errorf("posting an alarm: status %d", res.StatusCode)
	}
	return nil
}
