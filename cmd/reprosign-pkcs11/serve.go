//go:build cgo

package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"github.com/reprosign/reprosign/internal/keys/cryptoki"
)

// closeTimeout is how long the module may take to close its session after the signer has
// disconnected.
const closeTimeout = 3 * time.Second

// serve executes the signer's PKCS #11 requests from standard input, and writes the answers
// to standard output. It returns when the input ends or cannot be decoded.
func serve() error {
	// systemd signals all processes of a unit at once, but the signer may still need a
	// response while it shuts down.
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGPIPE)
	conn, err := detachStreams()
	if err != nil {
		return fmt.Errorf("taking the standard streams: %w", err)
	}
	requests, closed := make(chan cryptoki.Request), make(chan struct{})
	go func() {
		defer close(closed)
		// Some modules keep their state for each thread, and so does dlerror.
		runtime.LockOSThread()
		var m module
		defer m.close()
		for request := range requests {
			_ = conn.Send(m.handle(request)) // if the signer has gone, the requests end too
		}
	}()
	// Keep reading while a call runs, so that a module that hangs does not outlive the
	// signer.
	for {
		var request cryptoki.Request
		if err = conn.Receive(&request); err != nil {
			break
		}
		requests <- request
	}
	close(requests)
	select {
	case <-closed:
	case <-time.After(closeTimeout):
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// detachStreams moves the protocol from standard input and output to new descriptors, and
// returns a connection over them. A module that prints then writes to standard error, and a
// module that prompts reads from /dev/null.
func detachStreams() (*cryptoki.Conn, error) {
	null, err := os.Open(os.DevNull)
	if err != nil {
		return nil, err
	}
	defer null.Close()
	in, err := redirect(os.Stdin, null)
	if err != nil {
		return nil, err
	}
	out, err := redirect(os.Stdout, os.Stderr)
	if err != nil {
		return nil, err
	}
	return cryptoki.NewConn(in, out), nil
}

// redirect returns a duplicate of stream, and makes the original descriptor of stream refer
// to substitute.
func redirect(stream, substitute *os.File) (*os.File, error) {
	moved, err := syscall.Dup(int(stream.Fd()))
	if err != nil {
		return nil, err
	}
	syscall.CloseOnExec(moved)
	return os.NewFile(uintptr(moved), stream.Name()), syscall.Dup3(int(substitute.Fd()), int(stream.Fd()), 0)
}
