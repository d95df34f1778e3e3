package gitsourcetest

import (
	"net/http/cgi"
	"net/http/httptest"
	"path/filepath"
)

// Serve serves the repository without authentication on loopback, and returns its http URL.
func (r *Repository) Serve() string {
	r.t.Helper()
	server := httptest.NewServer(&cgi.Handler{
		Path: filepath.Join(r.Git("--exec-path"), "git-http-backend"),
		Env:  []string{"GIT_PROJECT_ROOT=" + filepath.Dir(r.Dir), "GIT_HTTP_EXPORT_ALL=1"},
	})
	r.t.Cleanup(server.Close)
	return server.URL + "/" + filepath.Base(r.Dir)
}
