//go:build e2e

package backend_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/image/imagetest"
)

func TestE2EFaultsOfAnImageAreFinalAndThoseOfItsRegistryAreRetried(t *testing.T) {
	t.Parallel()
	r, store := imagetest.NewRegistry(t), newStore(t)
	for cause, image := range map[string]string{
		"has no /bin/sh":         r.Add(nil),
		`it is for "linux/mips"`: r.Reference(r.Put(imagetest.ManifestType, r.Manifest("mips", nil))),
		`"../a" has ".."`:        r.Add(nil, imagetest.Layer(t, imagetest.File("../a", ""))),
		"make, which the image":  r.Add(nil, imagetest.Busybox(t)),
	} {
		report, _ := buildInImage(t, store, image, "make")
		wantRefusal(t, report, cause)
	}
	report, _ := buildInImage(t, store, r.Host+"/builder@sha256:"+strings.Repeat("1", 64), "make")
	wantOutcome(t, report, attest.FetchFailed, "HTTP status 404")
	wantCause(t, report, attest.CauseDownload, "the registry has no such image")
}
