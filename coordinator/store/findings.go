package store

import (
	"context"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/health"
)

// PublishFindings replaces the findings that the dashboard shows. It writes only if they differ.
func (w *Writer) PublishFindings(ctx context.Context, findings []health.Finding) error {
	const doing = "storing findings"
	data, err := json.Marshal(findings)
	if err == nil {
		_, err = w.pool.Exec(ctx, `UPDATE findings SET list = $1 WHERE list <> $1`, data)
	}
	return wrap(doing, err)
}

// Findings returns what [Writer.PublishFindings] stored last.
func (r *Reader) Findings(ctx context.Context) ([]health.Finding, error) {
	const doing = "reading findings"
	data, err := r.bytes(ctx, doing, `SELECT list FROM findings`)
	if err != nil {
		return nil, err
	}
	var findings []health.Finding
	err = json.Unmarshal(data, &findings)
	return findings, wrap(doing, err)
}
