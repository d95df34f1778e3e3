//go:build e2e

package repositories_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"io"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// forgery is an rpm index that nobody has signed.
type forgery struct {
	genuine, forged []byte // the payloads of its request
	files           map[attest.Digest][]byte
}

// forgingStore serves a forgery in place of a signed index.
type forgingStore struct {
	coordinator.Store

	forgery atomic.Pointer[forgery]
}

func (s *forgingStore) IndexEvidence(ctx context.Context, request attest.Digest) ([]byte, error) {
	data, err := s.Store.IndexEvidence(ctx, request)
	if f := s.forgery.Load(); f != nil {
		data = bytes.Replace(data, base64.StdEncoding.AppendEncode(nil, f.genuine), base64.StdEncoding.AppendEncode(nil, f.forged), 1)
	}
	return data, err
}

func (s *forgingStore) Piece(ctx context.Context, p bus.PieceOf) ([]byte, error) {
	if f := s.forgery.Load(); f != nil && f.files[p.File.SHA256] != nil {
		return f.files[p.File.SHA256], nil
	}
	return s.Store.Piece(ctx, p)
}

// forgeIndex returns the rpm index in www, whose only package now passes for the signed form
// of the file built. It copies the package to the path that the forgery names.
func (v *mixedVendor) forgeIndex(built string) *forgery {
	t := v.t
	read := func(name string) []byte { return testkit.Must(os.ReadFile(v.in(name))) }
	repomd := testkit.Must(rpmindex.ParseRepomd(read("www/repodata/repomd.xml")))
	open := func(f repoindex.File) (io.ReadCloser, error) { return os.Open(v.in("www/repodata/" + f.Name)) }
	var entry rpmindex.Lines
	testkit.Check(t, repomd.Read(open, func(e repoindex.Entry, lines rpmindex.Lines) error {
		file := strings.Replace(e.File, e.SHA256.String(), attest.SHA256(read(built)).String(), 1)
		v.Write(t, path.Join("www", file), string(read("www/"+e.File)))
		entry = lines
		entry[0] = strings.Replace(entry[0], e.File, file, 1)
		return nil
	}))
	f := &forgery{files: map[attest.Digest][]byte{}}
	for i, list := range testkit.Must(rpmindex.WriteLists([]rpmindex.Lines{entry})) {
		repomd.Lists[i] = list.List
		f.files[list.SHA256] = list.Content
	}
	content := repomd.Encode()
	f.files[attest.SHA256(content)] = content
	f.genuine = testkit.Must(evidence.ParseIndex(read("www/repodata/repomd.xml.evidence.json"))).Request.Payload
	request := testkit.Must(attest.ParseIndexRequest(f.genuine))
	request.File.SHA256 = attest.SHA256(content)
	request.File.Size = int64(len(content))
	f.forged = testkit.Must(request.Seal(v.Publisher)).Payload
	return f
}

func TestE2EAForgedLastIndexDoesNotChooseTheRPMThatIsPublished(t *testing.T) {
	t.Parallel()
	store := &forgingStore{}
	v := startMixedVendor(t, attest.IndexAll, func(s coordinator.Store) coordinator.Store {
		store.Store = s
		return store
	})
	v.release("1.0")
	v.release("1.1")
	const fix = "1.1/hello-data-1.1-1.noarch.rpm"
	v.shell(failure.OK, "reprosign publish www 1.0/hello-data-1.0-1.noarch.rpm")
	store.forgery.Store(v.forgeIndex(fix))
	v.shell(failure.OK, "reprosign publish www "+fix, "hello-data: 1.0-1 -> 1.1-1")
}
