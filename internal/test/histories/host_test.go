package histories_test

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// hostScripts has the wrapper of rclone and the hook of the bare repository.
var hostScripts = testkit.Path("internal/test/histories/testdata/host")

func TestMain(m *testing.M) {
	if err := os.Setenv("PATH", hostScripts+":"+os.Getenv("PATH")); err != nil {
		panic(err)
	}
	postgrestest.Main(m)
}

// host is a bucket or a branch. Clients get its files from [repositoryDir].
type host struct {
	*vendor

	kind    hostKind
	address string
	running atomic.Pointer[process] // Only one command runs at a time, because all others are held.
}

func newHost(v *vendor, kind hostKind) *host {
	testkit.Input(hostScripts)
	h := &host{vendor: v, kind: kind, address: v.path(repositoryDir)}
	testkit.Check(v.t, os.Mkdir(v.path(repositoryDir), 0o755))
	testkit.Check(v.t, os.WriteFile(v.path("refused"), nil, 0o644))
	testkit.Check(v.t, os.WriteFile(v.path("gate"), []byte(listen(v.t, h.serveGate)), 0o644))
	if kind == branch {
		h.address = "git+file://" + v.path("pages.git") + "#pages:" + repositoryDir
		h.git("init", "--quiet", "--bare", "--template=", "--initial-branch=pages")
		h.git("config", "uploadpack.allowFilter", "true")
		h.git("config", "core.hooksPath", hostScripts)
	}
	return h
}

func (h *host) git(args ...string) string {
	return harness.Succeed(h.t, h.dir, []string{"GIT_DIR=pages.git"}, "git", args...)
}

// serveGate handles a connection from testdata/host/gate.sh, which reports an access to the
// host and waits for permission to proceed.
func (h *host) serveGate(conn net.Conn) {
	actions := map[string]action{"read\n": download, "write\n": upload}
	if access, err := bufio.NewReader(conn).ReadString('\n'); err == nil {
		fmt.Fprintln(conn, h.running.Load().mayDo(actions[access]))
	}
}

// refuse makes the host refuse the package that an index would list for f.
func (h *host) refuse(index string, f file) {
	name := h.formats[index].format.fileName(f)
	pattern := strings.TrimSuffix(name, filepath.Ext(name)) + "*" + filepath.Ext(name) // A signed rpm has a longer name.
	patterns := testkit.Must(os.ReadFile(h.path("refused")))
	testkit.Check(h.t, os.WriteFile(h.path("refused"), fmt.Appendln(patterns, pattern), 0o644))
}

// view maps each index to the state in which clients get it from the host.
type view map[string]servedIndex

// servedIndex is an index as clients get it. It is the zero value while the host lacks the
// index.
type servedIndex struct {
	listed    []release
	keep      int
	fields    string        // of the Release file, except those that change with each index
	sha256    attest.Digest // of Release or repomd.xml
	hasOldKey bool          // a retired key has signed it
	damage    error         // a defect that makes clients fail
}

// offer returns the release of a project that clients install, or the zero value.
func (x servedIndex) offer(project string) release { return newestOf(project, x.listed) }

func newestOf(project string, releases []release) (newest release) {
	for _, r := range releases {
		if r.source == project && newest.version.isBelow(r.version) {
			newest = r
		}
	}
	return newest
}

var errSignature = errors.New("the signature does not match")

// currentView reads the host's indexes as clients do.
func (h *host) currentView() view {
	if h.kind == branch && h.git("branch") != "" {
		h.git("--work-tree=.", "read-tree", "--reset", "-u", "pages")
	}
	return h.viewOf(h.path(repositoryDir))
}

func (h *host) viewOf(root string) view {
	return view{aptIndex: h.readApt(root), rpmIndex: h.readRPM(root)}
}

var changingLines = regexp.MustCompile(`(?m)^( |Date:|X-Reprosign-Keep:).*\n?`)

func (h *host) readApt(root string) servedIndex {
	dir := filepath.Join(root, "dists", aptIndex)
	message, err := os.ReadFile(filepath.Join(dir, "InRelease"))
	if errors.Is(err, fs.ErrNotExist) {
		return servedIndex{}
	}
	text, signature, err := openpgp.DecodeCleartext(message)
	testkit.Check(h.t, err)
	x := h.readListing(root, aptIndex, text, func(list repoindex.File) string {
		return filepath.Join(dir, filepath.Dir(list.Name), "by-hash", "SHA256", list.SHA256.String())
	})
	x.fields = changingLines.ReplaceAllString(string(text), "")
	key := slices.IndexFunc(h.certificatesOf(aptIndex), func(c *openpgp.Certificate) bool {
		_, err := openpgp.VerifyText(c, signature, text)
		return err == nil
	})
	x.hasOldKey = key > 0
	if key < 0 {
		x.damage = errors.Join(x.damage, errors.New("InRelease has no valid signature"))
	}
	return x
}

func (h *host) readRPM(root string) servedIndex {
	dir := filepath.Join(root, "repodata")
	repomd, err := os.ReadFile(filepath.Join(dir, "repomd.xml"))
	if errors.Is(err, fs.ErrNotExist) {
		return servedIndex{}
	}
	x := h.readListing(root, rpmIndex, repomd, func(list repoindex.File) string { return filepath.Join(dir, list.Name) })
	signature := testkit.Must(openpgp.Dearmor(testkit.Must(os.ReadFile(filepath.Join(dir, "repomd.xml.asc")))))
	key := slices.IndexFunc(h.certificatesOf(rpmIndex), func(c *openpgp.Certificate) bool {
		_, err := openpgp.Verify(c, signature, bytes.NewReader(repomd))
		return err == nil
	})
	x.hasOldKey = key > 0
	if key < 0 && x.damage == nil { // The oracle may excuse errSignature, so it must hide no other damage.
		x.damage = errSignature
	}
	return x
}

// readListing reads an index with its lists, which pathOf locates, and downloads each listed package.
func (h *host) readListing(root, index string, content []byte, pathOf func(repoindex.File) string) servedIndex {
	packages := h.formats[index]
	parsed := testkit.Must(indexfile.Parse(testkit.Must(indexformat.Lookup(packages.format.name)), content))
	x := servedIndex{sha256: attest.SHA256(content), keep: testkit.Must(strconv.Atoi(cmp.Or(parsed.Keep, "1")))}
	open := func(list repoindex.File) (io.ReadCloser, error) {
		content, err := os.ReadFile(pathOf(list))
		if err != nil {
			return nil, errors.Join(repoindex.ErrMissing, err)
		}
		return io.NopCloser(bytes.NewReader(content)), nil
	}
	err := parsed.Read(open, nil, func(e repoindex.Entry) error {
		r := packages.byDigest[e.SHA256].release()
		if !slices.Contains(x.listed, r) {
			x.listed = append(x.listed, r)
		}
		content, err := os.ReadFile(filepath.Join(root, e.File))
		if err != nil || attest.SHA256(content) != repodir.ServedSHA256(e) {
			x.damage = fmt.Errorf("%s is missing or has other content", e.File)
		}
		return nil
	})
	x.damage = errors.Join(x.damage, err)
	return x
}

// findStandIns returns the empty packages, lists and evidence on the host, whether or not an index
// refers to them.
func (h *host) findStandIns() (paths []string) {
	testkit.Check(h.t, filepath.Walk(h.path(repositoryDir), func(path string, info fs.FileInfo, err error) error {
		if err == nil && slices.Contains([]string{".deb", ".rpm", ".json", ".gz"}, filepath.Ext(path)) && info.Size() == 0 {
			paths = append(paths, path)
		}
		return err
	}))
	return paths
}
