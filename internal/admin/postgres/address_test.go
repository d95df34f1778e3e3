package postgres_test

import (
	"errors"
	"net"
	"syscall"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres/postgrestest"
)

func TestAReservedAddressIsGivenToNobodyElse(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	// Without the reservation, Linux repeats about 17 of 500 ports.
	for range 500 {
		address := postgrestest.Address(t)
		if seen[address] {
			t.Fatalf("%s was given out twice", address)
		}
		seen[address] = true
	}
}

func TestAReservedAddressRefusesConnectionsUntilAServerListens(t *testing.T) {
	t.Parallel()
	address := postgrestest.Address(t)
	if _, err := net.Dial("tcp", address); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Fatalf("without a server: got %v, want a refused connection", err)
	}
	server, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	client, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	client.Close()
}
