package dashboard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/reprosign/reprosign/coordinator/dashboard/internal/rebuilderd"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// requestTime is the timeout of a request other than an event stream, not counting a long
// poll's wait. Database queries time out earlier.
const requestTime = 15 * time.Second

// A response body stays in memory until its client has read it, so the large ones share a
// budget of maxSending bytes. They are the exports, the downloads of build files, and the
// files of more than largeFile bytes that are loaded for a single client. A request that
// would exceed the budget fails with errBusy.
const (
	largeFile  = 1 << 20
	maxSending = 512 << 20
)

// Config holds the settings of a [Board].
type Config struct {
	Reader Reader
	Logger *slog.Logger // can be nil
	// Changes receives a value whenever the public data may have changed. If it is nil,
	// pages are not cached, and long polls notice a change only when their wait ends.
	Changes <-chan struct{}
}

// Board serves the pages, the JSON and the log over HTTP. It is safe for concurrent use.
type Board struct {
	reader Reader

	findInstallPage func() string // returns the URL of the installation instructions; may be nil

	// which policies are marked as insecure
	marks         *insecureMarks
	poll          *longPoll
	updates       *stream
	pageCache     pageCache
	rebuilderd    *rebuilderd.API
	log           *slog.Logger
	templates     *templates
	policies      policyCache
	overviewCache valueCache[overview]
	// data for the home page's warnings
	concernsCache valueCache[concerns]
	changesCache  valueCache[packageChanges]
	// open builds, for the rebuilderd API
	queueCache valueCache[[]rebuilderd.Job]
	// results of the coordinators' health checks
	findingsCache valueCache[[]health.Finding]
	sending       *semaphore.Weighted // bytes of large responses in flight; see maxSending
	// the time to answer a request
	seconds *prometheus.HistogramVec
}

// New returns a board. It fails if c has no Reader.
func New(c Config) (*Board, error) {
	if c.Reader == nil {
		return nil, errors.New("dashboard has no reader")
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	pageTemplates, err := sharedTemplates()
	if err != nil {
		return nil, fmt.Errorf("loading the dashboard's pages: %w", err)
	}
	b := &Board{
		reader:        c.Reader,
		marks:         &insecureMarks{reader: c.Reader},
		poll:          newLongPoll(c.Changes),
		updates:       newStream(c.Reader),
		log:           c.Logger,
		templates:     pageTemplates,
		policies:      policyCache{read: c.Reader.Policies},
		overviewCache: valueCache[overview]{fresh: overviewFresh, usable: overviewFresh},
		concernsCache: valueCache[concerns]{fresh: overviewFresh, usable: overviewFresh},
		changesCache:  valueCache[packageChanges]{fresh: changesFresh, usable: 10 * changesFresh},
		queueCache:    valueCache[[]rebuilderd.Job]{fresh: queueFresh, usable: 2 * queueFresh},
		findingsCache: valueCache[[]health.Finding]{fresh: findingsFresh, usable: 2 * findingsFresh},
		sending:       semaphore.NewWeighted(maxSending),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "reprosign_dashboard_request_seconds", Help: "Time to answer a request, by route and status.",
			Buckets: []float64{.001, .003, .01, .03, .1, .3, 1, 3, 10},
		}, []string{"route", "status"}),
	}
	b.rebuilderd = rebuilderd.New(rebuilderdSource{b.reader, b})
	return b, nil
}

// Collectors returns the board's metrics.
func (b *Board) Collectors() []prometheus.Collector { return []prometheus.Collector{b.seconds} }

// Handler returns the handler for all URLs in docs/reference/http.md. Their paths begin at the root
// of the host name.
func (b *Board) Handler() http.Handler {
	mux := http.NewServeMux()
	// The last two arguments of serve write and load a route's value; see [fillFunc].
	b.serve(mux, "/{$}", b.page("home"), b.home)
	b.serve(mux, "/search", b.page("search"), b.search)
	b.serve(mux, "/releases", b.page("list"), b.list)
	b.serve(mux, "/releases/{id}", b.page("release"), b.release)
	b.serve(mux, "/queue", b.page("queue"), b.queue)
	b.serve(mux, "/packages/{name...}", b.page("package"), b.packagePage)
	b.serve(mux, "/rebuilders", b.page("rebuilders"), b.rebuilders)
	b.serve(mux, "/rebuilders/{rebuilder}", b.page("rebuilder"), b.rebuilder)
	b.serve(mux, "/suites/{suite}", b.page("suite"), b.suite)
	b.serve(mux, "/policies/{serial}", b.page("policy"), b.policy)
	b.serve(mux, "/releases/{id}/differences", b.page("differences"), b.differences)
	b.serve(mux, "/releases/{id}/logs/{rebuilder}", download, b.buildLog)
	b.serve(mux, "/releases/{id}/comparisons/{number}", download, b.comparison)
	b.serve(mux, "/releases/{id}/environment", b.page("environment"), b.environment)
	b.serve(mux, "/releases/{id}/files/{sha256}", b.buildFile, noValue)
	b.serve(mux, "/indexes", b.page("indexes"), b.repositories)
	b.serve(mux, "/approvals", b.page("approvals"), b.approvals)
	b.serve(mux, "/approvals/{approval}", b.page("approval"), b.approval)
	b.serve(mux, "/approvals/{approval}/{file}", download, b.approvalSignature)
	b.serve(mux, "/log", b.page("log"), b.logPage)
	b.serve(mux, "/log/{index}", b.page("entry"), b.entry)
	b.serve(mux, "/artifacts", redirect, b.artifactPage)
	b.serve(mux, "/artifacts/{sha256}", redirect, b.artifactPage)
	b.serve(mux, "/releases/{id}/signatures/{certificate}/{file}", download, b.signature)
	b.serve(mux, "/certificates/{file}", download, b.certificate)
	b.serve(mux, "/feeds/suites/{file}", download, b.suiteFeed)
	b.serve(mux, "/feeds/packages/{file}", download, b.packageFeed)
	b.serve(mux, "/feeds/rebuilders/{file}", download, b.rebuilderFeed)
	b.serve(mux, "/reproducible.json", b.reproducible, noValue)

	b.serve(mux, "/api/v1/releases", asJSON, b.list)
	b.serve(mux, "/api/v1/releases/{id}", asJSON, b.release)
	b.serve(mux, "/api/v1/releases/{id}/differences", asJSON, b.differences)
	b.serve(mux, "/api/v1/releases/{id}/evidence", download, b.evidence)
	b.serve(mux, "/api/v1/releases/{id}/votes", download, b.votes)
	b.serve(mux, "/api/v1/releases/{id}/anchor", download, b.anchor)
	b.serve(mux, "/api/v1/artifacts/{sha256}", asJSON, b.artifact)
	b.serve(mux, "/api/v1/artifacts/{sha256}/evidence", download, b.artifactEvidence)
	b.serve(mux, "/api/v1/sha512/{sha512}", asJSON, b.releasesWith)
	b.serve(mux, "/api/v1/requests", asJSON, b.queue)
	b.serve(mux, "/api/v1/search", asJSON, b.matches)
	b.serve(mux, "/api/v1/home", asJSON, b.home)
	b.serve(mux, "/api/v1/sources/{name}", asJSON, b.packagePage)
	b.serve(mux, "/api/v1/rebuilders", asJSON, b.rebuilders)
	b.serve(mux, "/api/v1/rebuilders/{rebuilder}", asJSON, b.rebuilder)
	b.serve(mux, "/api/v1/suites/{suite}", asJSON, b.suite)
	b.serve(mux, "/api/v1/policies", asJSON, b.allPolicies)
	b.serve(mux, "/api/v1/policies/{serial}", asJSON, b.policy)
	b.serve(mux, "/api/v1/packages", asJSON, b.packages)
	b.serve(mux, "/api/v1/packages/{name}/{file}", download, b.badge)
	b.serve(mux, "/api/v1/export", b.export, noValue)
	b.serve(mux, "/api/v1/openapi.json", asJSON, b.description)
	b.serve(mux, "/api/v1/indexes", asJSON, b.indexes)
	b.serve(mux, "/api/v1/indexes/{request}/evidence", download, b.indexEvidence)
	b.serve(mux, "/api/v1/approvals", asJSON, b.approvals)
	b.serve(mux, "/api/v1/approvals/{approval}", asJSON, b.approval)
	b.serve(mux, "/api/v1/approvals/{approval}/evidence", download, b.approvalEvidence)
	b.serve(mux, "/api/v1/log", asJSON, b.logPage)
	b.serve(mux, "/api/v1/log/{index}", asJSON, b.entry)
	b.serve(mux, "/api/v1/log/{index}/proof", download, b.proof)

	b.serve(mux, "/events", b.events, parseSubscription)
	b.serve(mux, "/api/v1/events", b.events, parseSubscription)

	b.serve(mux, "/checkpoint", download, b.checkpoint)
	b.serve(mux, "/tile/{path...}", download, b.tile)
	b.serve(mux, "/body/{digest}", download, b.body)

	b.serve(mux, "/assets/{file}", download, b.templates.asset)
	// Any other path gets the error page, so the template "list" is never rendered here.
	b.serve(mux, "/", b.page("list"), func(*http.Request) (any, error) { return nil, errNoPage })
	return b.middleware(b.withRebuilderd(b.withShortIDs(mux)))
}

// A route is served in two steps. Its fillFunc loads the value for a request: the data of a
// page and its JSON form, a file, or a redirect. Its writeFunc then writes that value as
// the response.
type (
	fillFunc  func(r *http.Request) (any, error)
	writeFunc func(w http.ResponseWriter, r *http.Request, value any) error
)

// serve registers a route for GET and HEAD on mux, with caching and long polling. An error
// before the first byte is sent as HTML, JSON or plain text, depending on the path.
func (b *Board) serve(mux *http.ServeMux, route string, write writeFunc, fill fillFunc) {
	mux.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			b.fail(w, r, errMethod)
			return
		}
		// For an HTML page, value may be a *cachedPage, which [Board.page] unwraps. For a
		// long poll, await may block, and value is the JSON as a [response.File].
		value, err := b.poll.await(w, r, b.pageCache.fill(fill))
		// Charge a large file to the budget maxSending while it is sent. A file with a
		// precomputed ETag is exempt: it is a package list of the rebuilderd API, which
		// clients normally share from a cache.
		if f, ok := value.(response.File); ok && err == nil && len(f.Data) > largeFile && f.ETag == "" {
			if !b.sending.TryAcquire(int64(len(f.Data))) {
				b.fail(w, r, errBusy)
				return
			}
			defer b.sending.Release(int64(len(f.Data)))
		}
		if err == nil {
			err = write(w, r, value)
		}
		if err != nil {
			b.fail(w, r, err)
		}
	})
}

// middleware wraps next with the request timeout, the common headers, panic recovery and
// metrics.
func (b *Board) middleware(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		started := time.Now()
		limit := requestTime + requestedWait(r)
		if isStream(r.URL.Path) {
			limit = streamTime
		}
		ctx, cancel := context.WithTimeout(r.Context(), limit)
		defer cancel()
		r = r.WithContext(ctx)
		setSecurityHeaders(w.Header(), r.URL.Path)
		linkOwner(w.Header(), b.templates.owner)
		recorder := &statusRecorder{ResponseWriter: w, status: http.StatusOK}
		defer func() {
			if p := recover(); p != nil {
				b.log.ErrorContext(ctx, "request panicked", slog.String("path", r.URL.Path), slog.Any("panic", p))
				b.fail(recorder, r, errors.New("panic")) // this cannot replace a header that was already sent
			}
			// Label by pattern, because the number of distinct paths is unbounded.
			b.seconds.WithLabelValues(r.Pattern, strconv.Itoa(recorder.status)).Observe((time.Since(started) - recorder.waited).Seconds())
		}()
		next.ServeHTTP(recorder, r)
	})
}

// statusRecorder records the status of a response, and the time that the metrics must not
// count, such as a long poll's wait.
type statusRecorder struct {
	http.ResponseWriter

	status int
	waited time.Duration
}

// Unwrap lets an http.ResponseController reach the connection.
func (c *statusRecorder) Unwrap() http.ResponseWriter { return c.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (c *statusRecorder) WriteHeader(status int) {
	c.status = status
	c.ResponseWriter.WriteHeader(status)
}

// SetOwner makes every page name the project or company that the board belongs to. The address is
// an https, http or mailto URL, or empty. Call SetOwner before [Board.Handler].
func (b *Board) SetOwner(name, address string) error {
	owner := settings.Owner{Name: strings.TrimSpace(name), URL: address}
	if err := owner.Check(); err != nil {
		return err
	}
	pageTemplates, err := loadTemplates() // load a copy, because other boards use the shared templates
	if err != nil {
		return fmt.Errorf("loading the dashboard's pages: %w", err)
	}
	pageTemplates.owner = owner
	b.templates = pageTemplates
	return nil
}

// linkOwner names the owner in a Link header (RFC 8288), if the owner has a URL. Responses
// such as the export have no place for the owner in their body, because programs read every
// line as a package.
func linkOwner(h http.Header, owner settings.Owner) {
	if owner.URL == "" {
		return
	}
	title := strings.ReplaceAll(url.QueryEscape(owner.Name), "+", "%20")
	h.Set("Link", fmt.Sprintf(`<%s>; rel="author"; title*=UTF-8''%s`, owner.URL, title))
}

// SetInstallPage makes the pages link to the instructions for installing the packages. find
// returns an https or http URL, or "" for no link. The board calls find each time that it
// needs the link, so a new address needs no restart. Call SetInstallPage before
// [Board.Handler].
func (b *Board) SetInstallPage(find func() string) { b.findInstallPage = find }

func (b *Board) installPage() string {
	if b.findInstallPage == nil {
		return ""
	}
	return b.findInstallPage()
}
