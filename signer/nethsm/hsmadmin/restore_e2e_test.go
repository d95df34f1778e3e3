//go:build e2e

package hsmadmin

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

func TestE2EAnInterruptedRestoreContinuesWithoutItsFlags(t *testing.T) {
	t.Parallel()
	for _, request := range []string{"system/restore", "unlock", "keys/stable", "system/info", "system/backup"} {
		for _, fault := range []nethsmtest.Fault{{Drop: true}, {DropAnswer: true}} {
			t.Run(fmt.Sprintf("%s done %v", request, fault.DropAnswer), func(t *testing.T) {
				t.Parallel()
				s, spare := newBackedUpSigner(t), listen(t, nethsmtest.New())
				var gone atomic.Bool
				spare.SetFault(func(r *http.Request) *nethsmtest.Fault {
					switch {
					case gone.Load():
						return &nethsmtest.Fault{Status: http.StatusBadRequest} // which the client does not retry
					case r.URL.Path != "/api/v1/"+request:
						return nil
					}
					gone.Store(true)
					return &fault
				})
				if _, err := s.restore(t, spare.RestoreOptions); err == nil {
					t.Fatal("expected an interruption")
				}
				spare.SetFault(nil)
				if r, err := s.restore(t, RestoreOptions{}); err != nil || !r.Moved {
					t.Fatalf("got %+v, %v", r, err)
				}
				s.expectRestored(t, spare)
			})
		}
	}
}
