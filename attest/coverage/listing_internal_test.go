package coverage

import (
	"strconv"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
)

func TestAListingOfLongNamesEndsAtItsSizeLimit(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 1<<20)
	var l Listing
	for i := range MaxListing>>20 + 1 {
		if err := l.add("", &listedFile{path: long, sha256: attest.SHA256([]byte(strconv.Itoa(i)))}); err != nil {
			return
		}
	}
	t.Errorf("a listing takes %d names of 1 MiB", l.Len())
}
