package postgres

import (
	"context"
	"fmt"
	"net/netip"
	"syscall"
)

// ReserveAddress returns a TCP address on 127.0.0.1 for a server that starts later, or more
// than once. Until ctx ends, the kernel does not assign its port to other sockets, unless
// they bind to it explicitly. Connections are refused while no server listens.
//
// The server must set SO_REUSEADDR, as all Go programs do.
func ReserveAddress(ctx context.Context) (string, error) {
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return "", fmt.Errorf("reserving a port: %w", err)
	}
	address, err := bindShared(socket)
	context.AfterFunc(ctx, func() { _ = syscall.Close(socket) })
	if err != nil {
		return "", fmt.Errorf("reserving a port: %w", err)
	}
	return address.String(), nil
}

// bindShared binds a socket to a free port. Linux lets a listener share the port with a socket
// that does not listen.
func bindShared(socket int) (netip.AddrPort, error) {
	if err := syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		return netip.AddrPort{}, err
	}
	if err := syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		return netip.AddrPort{}, err
	}
	name, err := syscall.Getsockname(socket)
	if err != nil {
		return netip.AddrPort{}, err
	}
	bound, ok := name.(*syscall.SockaddrInet4)
	if !ok {
		return netip.AddrPort{}, syscall.EAFNOSUPPORT
	}
	return netip.AddrPortFrom(netip.AddrFrom4(bound.Addr), uint16(bound.Port)), nil
}
