package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/durable"
)

// pacmanFetcher reads files of archives. What it stores keeps its name for ever, as packages do.
type pacmanFetcher struct {
	client *http.Client
}

// open opens a URL. The error wraps [fs.ErrNotExist] if there is no such file.
func (f pacmanFetcher) open(ctx context.Context, from string) (io.ReadCloser, error) {
	u, err := url.Parse(from)
	if err != nil {
		return nil, err
	}
	if u.Scheme == "file" {
		return os.Open(u.Path)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, from, http.NoBody)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept-Encoding", "identity") // a packed file must stay as it is
	response, err := f.client.Do(request)
	if err != nil {
		return nil, err
	}
	switch response.StatusCode {
	case http.StatusOK:
		return response.Body, nil
	case http.StatusNotFound, http.StatusGone:
		err = fs.ErrNotExist
	default:
		err = errors.New(response.Status)
	}
	_ = response.Body.Close()
	return nil, fmt.Errorf("%s: %w", from, err)
}

// store downloads a file into a directory unless it is there, and returns its path.
func (f pacmanFetcher) store(ctx context.Context, from, directory, name string) (string, error) {
	if err := attest.CheckArtifactName(name); err != nil {
		return "", err
	}
	to := filepath.Join(directory, name)
	if _, err := os.Stat(to); err == nil {
		return to, nil
	}
	body, err := f.open(ctx, from)
	if err != nil {
		return "", err
	}
	defer body.Close()
	if err := os.MkdirAll(filepath.Dir(to), 0o750); err != nil {
		return "", err
	}
	if err := durable.Copy(to, io.LimitReader(body, attest.MaxArtifactSize), 0o644); err != nil {
		return "", fmt.Errorf("%s: %w", from, err)
	}
	return to, nil
}
