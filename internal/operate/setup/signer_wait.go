package setup

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/base/retry"
)

// maxMetrics bounds the signer's metrics, in bytes.
const maxMetrics = 4 << 20

// awaitCertificate returns when the running signer has loaded a certificate: its metrics then
// count the key's signatures. Without an address for them it returns at once.
func (s *Signer) awaitCertificate(ctx context.Context, fingerprint string) error {
	if s.Listen == "" {
		return nil
	}
	pauses := retry.Pauses{First: 100 * time.Millisecond, Longest: time.Second}
	for {
		metrics, err := s.metrics(ctx)
		if err != nil {
			return fmt.Errorf("asking the signer: %w", err)
		}
		if bytes.Contains(metrics, []byte(`certificate="`+fingerprint+`"`)) {
			return nil
		}
		if err := pauses.Wait(ctx); err != nil {
			return fmt.Errorf("waiting for the signer: %w", err)
		}
	}
}

func (s *Signer) metrics(ctx context.Context) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.Listen+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	answer, err := httpclient.New(httpclient.Options{Redirects: true}).Do(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	return io.ReadAll(io.LimitReader(answer.Body, maxMetrics))
}
