package dashboard

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"fmt"
	"html/template"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/release/reason"
	"github.com/reprosign/reprosign/internal/service/settings"
)

//go:embed templates assets
var content embed.FS

// layout is the template that every page fills in. The files parts and compared define
// fragments that several pages share.
const (
	layout   = "templates/layout.html"
	parts    = "templates/parts.html"
	compared = "templates/compared.html"
)

// templates holds the parsed pages, and the static assets that they load.
type templates struct {
	pages map[string]*template.Template
	// marked has the same pages for use when frame.Marked is true. They omit the label
	// "insecure" beside each verdict, because the page has one note instead.
	marked map[string]*template.Template
	assets map[string]response.File // by file name with digest
	// paths maps an asset's plain file name to its URL.
	paths map[string]string
	// the project or company that every page names
	owner settings.Owner
}

// sharedTemplates parses the embedded pages once for all boards of a process.
var sharedTemplates = sync.OnceValues(loadTemplates)

func loadTemplates() (*templates, error) {
	ts := &templates{pages: map[string]*template.Template{}, assets: map[string]response.File{}, paths: map[string]string{}}
	ts.marked = map[string]*template.Template{}
	if err := ts.loadAssets(); err != nil {
		return nil, err
	}
	names, err := fs.Glob(content, "templates/*.html")
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if name == layout || name == parts || name == compared {
			continue
		}
		page, err := template.New(path.Base(layout)).Funcs(ts.functions()).ParseFS(content, layout, parts, compared, name)
		if err != nil {
			return nil, err
		}
		marked, err := page.Clone()
		if err != nil {
			return nil, err
		}
		key := strings.TrimSuffix(path.Base(name), ".html")
		ts.pages[key] = page
		ts.marked[key] = marked.Funcs(template.FuncMap{"pageIsMarked": func() bool { return true }})
	}
	return ts, nil
}

// loadAssets loads the embedded assets, and puts each file's digest into its name. Clients
// can then cache an asset indefinitely, and still get a new version at once.
func (ts *templates) loadAssets() error {
	types := map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}
	entries, err := content.ReadDir("assets")
	if err != nil {
		return err
	}
	for _, e := range entries {
		data, err := content.ReadFile("assets/" + e.Name())
		if err != nil {
			return err
		}
		ext := path.Ext(e.Name())
		sum := sha256.Sum256(data)
		named := strings.TrimSuffix(e.Name(), ext) + "-" + hex.EncodeToString(sum[:6]) + ext
		ts.assets[named] = response.File{Data: data, ContentType: types[ext], Cache: response.CacheForever}
		ts.paths[e.Name()] = "/assets/" + named
	}
	return nil
}

func (ts *templates) asset(r *http.Request) (any, error) {
	f, ok := ts.assets[r.PathValue("file")]
	if !ok {
		return nil, errNoPage
	}
	return f, nil
}

// frame is the value that the layout renders: a page's own data in Page, and the data that
// all pages show.
type frame struct {
	Page any
	// InstallPage is the URL of the instructions for users; it may be empty.
	InstallPage string
	// Exempt is the number of current exemptions of files. An exemption is the admins'
	// temporary permission for an index to list a file that its rules would refuse. EndSoon
	// is how many of them end within two weeks.
	Exempt, EndSoon int
	// ExemptNames is how many packages are exempt by name now.
	ExemptNames int
	Stopped     []Notice    // the problems that have stopped the installation's work
	Topic       string      // the updates that change the page; see [livePage]
	Live        bool        // the stream of updates is available
	Read        attest.Time // when the page's data was read
	Marked      bool        // the policy is insecure, and the page says so in a single note
	Policy      *policyNote // that note, for a page that does not describe a policy itself
}

// render renders the named page into a buffer, so that an error cannot leave a partial
// response.
func (ts *templates) render(name string, value frame) ([]byte, error) {
	page, ok := ts.pages[name]
	if !ok {
		return nil, fmt.Errorf("no page %q", name)
	}
	if value.Marked {
		page = ts.marked[name]
	}
	var b bytes.Buffer
	if err := page.Execute(&b, value); err != nil {
		return nil, fmt.Errorf("rendering page %q: %w", name, err)
	}
	return b.Bytes(), nil
}

// functions returns the functions that the templates can call.
func (ts *templates) functions() template.FuncMap {
	return template.FuncMap{
		"asset":    func(name string) string { return ts.paths[name] },
		"state":    lookOfState,
		"view":     lookOfView,
		"short":    func(d attest.Digest) string { return d.Short() },
		"minute":   func(t attest.Time) string { return t.Time().Format("2006-01-02 15:04 UTC") },
		"since":    func(t, from attest.Time) string { return "+" + policy.Seconds(t-from).String() },
		"bytes":    words.Size,
		"brief":    reason.Short,
		"file":     fileName,
		"noLinks":  reason.NoDownloads,
		"vote":     lookOfVoteIn,
		"fileRows": fileRows,
		"ranked":   rankedArtifacts,
		"prose":    prose,
		"cell":     lookOfCellIn,
		"version":  wholeVersion,
		"output":   artifactname.Short,
		"quote":    words.Shell, // people copy commands with names of artifacts
		"commands": commands,
		"plural":   words.Plural,
		"groups":   groupFingerprint,
		"took":     formatDuration,
		"now":      func() attest.Time { return attest.At(time.Now()) },
		"package":  packageURL,
		"segment":  url.PathEscape,
		"member":   rebuilderURL,
		"join":     func(words []string) string { return strings.Join(words, ", ") },
		"has":      slices.Contains[[]string],
		"one":      func(words []string) bool { return len(words) == 1 },

		"owner":     func() settings.Owner { return ts.owner },
		"voters":    operatorsOfVotes,
		"builders":  reason.OperatorsOf,
		"differing": filesByOperator,
		"isCause":   reason.NamesCause,

		"comparison":  lookOfComparison,
		"rating":      lookOfRating,
		"unconfirmed": isUnconfirmed,
		"tone":        toneOf,
		"outcome":     wordsOf,

		"pageIsMarked": func() bool { return false },
	}
}

// look is the icon, word and color with which a state is shown. Color alone never carries
// the meaning.
type look struct {
	Icon string // an SVG symbol of the layout
	Word string
	Tone string // a class of the style sheet
}

func lookOfState(s bus.State) look {
	switch s {
	case bus.StateSigned:
		return look{"check", "signed", "good"}
	case bus.StateLogged:
		return look{"book", "decided", "near"}
	case bus.StateAgreed:
		return look{"book", "agreed", "near"}
	case bus.StateBuilding:
		return look{"dots", "building", "calm"}
	case bus.StateHeld:
		return look{"pause", "held", "notice"}
	case bus.StateConflict:
		return look{"unequal", "conflict", "notice"}
	case bus.StateExpired:
		return look{"clock", "expired", "calm"}
	case bus.StateWithdrawn:
		return look{"back", "withdrawn", "calm"}
	case bus.StateStolen:
		return look{"back", "stolen key", "notice"}
	default:
		return look{"dots", string(s), "calm"}
	}
}

func lookOfIndex(state string) look {
	switch state {
	case bus.IndexSigned:
		return look{"check", "signed", "good"}
	case bus.IndexRefused:
		return look{"unequal", "refused", "notice"}
	default:
		return look{"book", "decided", "near"}
	}
}

func lookOfView(v policy.View) look {
	switch v {
	case policy.ViewPending:
		return look{"dots", "not rebuilt yet", "calm"}
	case coordinator.Reported:
		return look{"box", "reported a build", "near"}
	case policy.ViewAgrees:
		return look{"equal", "same files", "good"}
	case policy.ViewDiffers:
		return look{"unequal", "different files", "notice"}
	case policy.ViewBuildFailed:
		return look{"gap", "build failed", "calm"}
	case policy.ViewInfraError:
		return look{"gap", "could not build", "calm"}
	case policy.ViewEquivocated:
		return look{"fork", "two results from its operator, not counted", "notice"}
	}
	return look{"dots", string(v), "calm"}
}

// lookOfCell returns how a cell of the vote matrix is shown. A cell compares one file of
// one rebuilder's build with the other builds.
func lookOfCell(c Cell) look {
	switch c.View {
	case policy.ViewAgrees:
		return look{"equal", "same", "good"}
	case policy.ViewDiffers:
		return look{"unequal", "different", "notice"}
	case viewBuilt:
		return look{"box", "not compared", "calm"}
	case viewAbsent:
		return look{"gap", "not in this build", "notice"}
	default:
		return lookOfView(c.View)
	}
}

// groupFingerprint splits fingerprint into groups of four characters, as gpg shows it.
func groupFingerprint(fingerprint string) string {
	var b strings.Builder
	for i, r := range fingerprint {
		if i > 0 && i%4 == 0 {
			b.WriteByte(' ')
		}
		b.WriteRune(r)
	}
	return b.String()
}

// wholeVersion escapes version and wraps it in a span that the style sheet keeps on one
// line, unless it is too wide for the page or its table cell.
func wholeVersion(version string) template.HTML {
	return template.HTML(`<span class="ver">` + template.HTMLEscapeString(version) + `</span>`) //nolint:gosec // it is escaped
}

// fileName returns name as HTML in which lines preferably break after underscores. That
// keeps the version in a name such as hello_1.0-1_amd64.deb on one line.
func fileName(name string) template.HTML {
	var marked template.HTML
	for part := range strings.SplitAfterSeq(name, "_") {
		marked += wholeVersion(part)
	}
	return marked
}

// Browsers break lines after hyphens. hyphenated matches a word with a digit before a hyphen, such as a
// version or a package's file name. date matches the dates among these words, which can stay as they are.
var (
	hyphenated = regexp.MustCompile(`\d\S*-\S`)
	date       = regexp.MustCompile(`^\d{4}-\d\d-\d\d\W?$`)
)

// prose returns text as HTML. It applies [fileName] to the words that match hyphenated and
// are not dates, so that a version such as 1.0-1 does not break at its hyphen.
func prose(text string) template.HTML {
	var marked template.HTML
	for word := range strings.SplitAfterSeq(text, " ") {
		bare := strings.TrimSuffix(word, " ")
		if hyphenated.MatchString(bare) && !date.MatchString(bare) {
			marked, word = marked+fileName(bare), word[len(bare):]
		}
		marked += template.HTML(template.HTMLEscapeString(word)) //nolint:gosec // it is escaped
	}
	return marked
}
