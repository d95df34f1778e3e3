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

// closeTimeout is how long the module has to end its session after the signer has gone.
const closeTimeout = 3 * time.Second

// serve answers requests until standard input ends.
func serve() error {
	// systemd signals all processes of a unit at once, and the signer may still need an answer.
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
	// Reading goes on during a call, so that a module that hangs does not outlive the signer.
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

// detachStreams moves the messages away from standard input and output. A module that prints then
// writes to standard error, and one that asks a question reads nothing.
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

// redirect returns stream under a new descriptor, and gives its old one to substitute.
func redirect(stream, substitute *os.File) (*os.File, error) {
	moved, err := syscall.Dup(int(stream.Fd()))
	if err != nil {
		return nil, err
	}
	syscall.CloseOnExec(moved)
	return os.NewFile(uintptr(moved), stream.Name()), syscall.Dup3(int(substitute.Fd()), int(stream.Fd()), 0)
}
