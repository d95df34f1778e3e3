package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/observe"
	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

const (
	// graceTimeout is how long running requests may continue after a signal. The slowest
	// request, generating an RSA key, is not worth a longer wait.
	graceTimeout = 5 * time.Second

	headerTimeout = 10 * time.Second
	idleTimeout   = 5 * time.Minute
)

// options are the flags.
type options struct {
	listen string
	plain  bool
	state  string
}

func newCommand() *cobra.Command {
	var o options
	command := &cobra.Command{
		Use:   "reprosign-softhsm --listen ADDRESS",
		Short: "Run a NetHSM in software, which protects nothing",
		Long: `Run a NetHSM in software, for development and demonstrations. It protects nothing.

At first it is unprovisioned, like a new device. Its contents are kept in memory, or with --state in a file, where the
next start finds them again. Private keys are not encrypted in this file.

Unlike a NetHSM, it is not locked after a restart. To rehearse unlocking, set boot = "attended" in the table [nethsm] of
the signer's configuration, and run reprosign hsm setup. It then starts locked.

When it is ready, it prints one line on standard output: "listening", the URL, and what a client should trust. That is the
TLS fingerprint of the self-signed certificate, or insecure-plain-http with --plain. SIGTERM and SIGINT end the program.`,
		Args:          cobra.NoArgs,
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE: func(command *cobra.Command, _ []string) error {
			return serve(command.Context(), o, command.OutOrStdout(), command.ErrOrStderr())
		},
	}
	flags := command.Flags()
	flags.StringVar(&o.listen, "listen", "", "address to listen on, host:port; port 0 chooses a free port (required)")
	flags.BoolVar(&o.plain, "plain", false, "serve HTTP instead of HTTPS")
	flags.StringVar(&o.state, "state", "", "file for the contents, including private keys, unencrypted")
	return command
}

// serve runs the HSM's HTTP server until ctx is done, and then gives running requests
// graceTimeout to finish.
func serve(ctx context.Context, o options, stdout, stderr io.Writer) error {
	if o.listen == "" {
		return &daemon.UsageError{Err: errors.New("no address to listen on: name one with --listen, for example --listen 127.0.0.1:8443")}
	}
	device := nethsmtest.New()
	if o.state != "" {
		loaded, err := nethsmtest.Load(o.state)
		if err != nil {
			return err
		}
		device = loaded
	}
	server := &http.Server{
		Handler:           device,
		Protocols:         new(http.Protocols),
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		ErrorLog:          slog.NewLogLogger(slog.NewTextHandler(stderr, nil), slog.LevelWarn),
	}
	server.Protocols.SetHTTP1(true) // a real NetHSM supports no newer HTTP version
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", o.listen)
	if err != nil {
		return fmt.Errorf("listening on %s: %w", o.listen, err)
	}
	url, trust := "http://"+listener.Addr().String(), "insecure-plain-http"
	if !o.plain {
		certificate, err := device.Certificate()
		if err != nil {
			return errors.Join(err, listener.Close())
		}
		url, trust = "https://"+listener.Addr().String(), "sha256:"+nethsmtest.Pin(certificate)
		listener = tls.NewListener(listener, &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS12})
	}
	fmt.Fprintf(stderr, "note: this is an HSM in software at %s (%s): it protects nothing\n", url, trust)
	if o.state != "" {
		fmt.Fprintf(stderr, "note: %s contains its private keys, unencrypted\n", o.state)
	}
	if _, err := fmt.Fprintf(stdout, "listening %s %s\n", url, trust); err != nil {
		return errors.Join(fmt.Errorf("printing the address: %w", err), listener.Close())
	}
	if err := observe.ServeHTTP(ctx, server, listener, graceTimeout); err != nil {
		return fmt.Errorf("serving: %w", err)
	}
	return nil
}
