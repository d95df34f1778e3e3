package store_test

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/served"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestARestoredIndexGetsTheAddressOfTheLastSignedOne(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name     string
		hasMoved bool // to a directory, which reports no upload
		want     string
	}{
		{"a copy of the remote", false, "bucket:www"},
		{"a directory that has replaced the remote", true, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t)
			uploaded := w.request(randomFile(10))
			w.signIndex(uploaded)
			status := w.index(uploaded)
			upload := bus.Upload{Index: bus.IndexName{Suite: status.Suite, Index: status.Index}, Request: status.Request, HasArrived: true, Remote: "bucket:www"}
			testkit.Check(t, w.writer.NoteUpload(t.Context(), served.Upload{Upload: upload}))
			if test.hasMoved {
				w.signIndex(w.request(randomFile(10)))
			}

			upload.Request = attest.SHA256([]byte("lost"))
			upload.Remote = ""
			testkit.Check(t, w.writer.NoteUpload(t.Context(), served.Upload{Upload: upload, Decided: attest.At(time.Now().Add(time.Hour))}))
			if records := testkit.Must(w.writer.HostRecords(t.Context())); len(records) != 1 || records[0].Remote != test.want {
				t.Errorf("got %+v, want one record with the address %q", records, test.want)
			}
		})
	}
}
