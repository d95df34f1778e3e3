//go:build long

package faults_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// sickness is a fault of a spare coordinator or signer.
type sickness struct {
	name       string
	begin, end func(*testing.T)
}

// startSpare starts a second process with the settings of a unit. It has its own way to each of
// the neighbours, and startSpare returns what can befall it.
func (e *deployment) startSpare(t *testing.T, of string, neighbours map[string]*faultProxy) []sickness {
	t.Helper()
	name := "spare-" + of
	all := []sickness{{
		name:  of + " frozen",
		begin: func(t *testing.T) { e.units[name].Signal(t, syscall.SIGSTOP) },
		end:   func(t *testing.T) { e.units[name].Signal(t, syscall.SIGCONT) },
	}}
	text := strings.ReplaceAll(string(testkit.Must(os.ReadFile(e.path(of+".toml")))), of+"-state", name+"-state")
	for neighbour, shared := range neighbours {
		address := postgrestest.Address(t)
		if shared.network == "unix" { // settings name the directory
			address = filepath.Join(e.mkdir(t, "spare-"+neighbour, 0o700), filepath.Base(shared.address))
			text = strings.ReplaceAll(text, filepath.Dir(shared.address), filepath.Dir(address))
		}
		text = strings.ReplaceAll(text, shared.address, address)
		own := newFaultProxy(t, shared.network, address, shared.to)
		all = append(all, sickness{of + " without " + neighbour, own.freeze, own.resume})
	}
	var settings map[string]any
	testkit.Check(t, toml.Unmarshal([]byte(text), &settings))
	e.startUnit(t, name, "reprosign-"+of, settings)
	return all
}

func TestLongSigningGoesOnBesideASickReplica(t *testing.T) {
	programs := t.TempDir()
	harness.BuildRacingPrograms(t, programs)
	e := newDeploymentWithNeighbours(t, programs, false)
	n := e.neighbours
	all := append(
		e.startSpare(t, "coordinator", map[string]*faultProxy{"database": n.database, "bus": n.bus, "witness": n.witness}),
		e.startSpare(t, "signer", map[string]*faultProxy{"HSM": n.hsm, "bus": n.bus})...)
	repository := &harness.Repository{Installation: e.Installation, IndexCertificate: e.index}
	first := e.submitFileRelease(t, 0)
	e.wantSigned(t, &first)
	faults := 0 // -run may choose some
	for i, s := range all {
		t.Run(s.name, func(t *testing.T) {
			for _, spare := range []string{"spare-coordinator", "spare-signer"} {
				testkit.Await(t, "a healthy "+spare, func() error {
					if said := e.readiness(t, spare); !strings.HasPrefix(said, "200") {
						return fmt.Errorf("it says %s", said)
					}
					return nil
				})
			}
			under := e.submitFileRelease(t, 2*i+1)
			index := harness.WriteIndex(i, harness.PackageNamed("hello"))
			request := repository.RequestIndex(t, index)
			faults++
			s.begin(t)
			defer s.end(t)
			begun := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
			defer cancel()
			for range 10 {
				_, err := e.PublisherConn.Status(ctx, bus.StatusRequest{Release: first.release})
				testkit.Check(t, err)
			}
			t.Logf("ten answers after %v", time.Since(begun).Round(time.Second))
			later := e.submitFileRelease(t, 2*i+2)
			repository.WantSigned(t, index, repository.AwaitIndex(t, request, bus.IndexSigned))
			e.wantSigned(t, &under)
			e.wantSigned(t, &later)
			t.Logf("an index and two releases signed after %v", time.Since(begun).Round(time.Second))
		})
	}
	e.wantSignatureCount(t, 1+2*faults, faults)
}
