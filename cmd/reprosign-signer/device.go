package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/retry"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/key"
)

// deviceSettings is the table of settings for one kind of device.
type deviceSettings interface {
	// location returns the name and the value of the setting that says where the device is. The
	// device is configured if the value is not empty.
	location() (setting, value string)
	open(log *slog.Logger) (key.Device, error)
}

// devices returns the settings of every kind of device.
func (s settings) devices() []deviceSettings { return []deviceSettings{s.NetHSM, s.Softkey} }

// deviceLocation returns where the configured device is, "" if there is none.
func (s settings) deviceLocation() string {
	for _, d := range s.devices() {
		if _, value := d.location(); value != "" {
			return value
		}
	}
	return ""
}

// openDevice opens the one device that is configured.
func openDevice(s settings, log *slog.Logger) (key.Device, error) {
	var all, set []string
	var configured deviceSettings
	for _, d := range s.devices() {
		setting, value := d.location()
		all = append(all, setting)
		if value != "" {
			set, configured = append(set, setting), d
		}
	}
	switch len(set) {
	case 0:
		return nil, fmt.Errorf("no device is configured; set %s", strings.Join(all, " or "))
	case 1:
		return configured.open(log)
	default:
		return nil, fmt.Errorf("several devices are configured; set only one of %s", strings.Join(set, " and "))
	}
}

// checkDevice returns what is wrong with the device or the way to it.
func checkDevice(device key.Device, list []certificate) func(context.Context) error {
	return func(ctx context.Context) error {
		for _, c := range list {
			_, err := device.Signatures(ctx, c.Key)
			if errors.Is(err, context.DeadlineExceeded) {
				return fmt.Errorf("timeout: the device is busy or unreachable: %w", err)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
}

// devicePause is the longest time between two attempts to open a key.
const devicePause = 3 * time.Second

// openKey waits for a device that is away, not operational or refuses the credentials: that passes, or a person mends it.
func openKey(ctx context.Context, device key.Device, id string, log *slog.Logger) (key.Key, error) {
	told := ""
	pauses := retry.Pauses{First: devicePause, Longest: devicePause}
	for {
		k, err := device.Open(ctx, id)
		if !errors.Is(err, key.ErrUnavailable) && !errors.Is(err, key.ErrLocked) && !errors.Is(err, key.ErrThrottled) && !errors.Is(err, key.ErrUnauthorized) {
			return k, err
		}
		if reason := err.Error(); reason != told {
			log.WarnContext(ctx, "waiting for the device", slog.Any("reason", err))
			told = reason
		}
		if err := pauses.Wait(ctx); err != nil {
			return nil, err
		}
	}
}

func openCertificates(ctx context.Context, device key.Device, list []certificate, log *slog.Logger) ([]signer.Certificate, error) {
	if len(list) == 0 {
		return nil, errors.New("no certificate is configured: the signer could sign nothing")
	}
	out := make([]signer.Certificate, 0, len(list))
	for _, c := range list {
		parsed, err := readCertificate(c.File)
		if err != nil {
			return nil, err
		}
		k, err := openKey(ctx, device, c.Key, log)
		if err != nil {
			return nil, err
		}
		out = append(out, signer.Certificate{Certificate: parsed, Key: k})
	}
	return out, nil
}

func readCertificate(file string) (*openpgp.Certificate, error) {
	const most = 2 * openpgp.MaxCertificate // it may be armored
	data, err := config.ReadFile(file, most)
	if err != nil {
		return nil, fmt.Errorf("reading certificate: %w", err)
	}
	parsed, err := openpgp.ParseCertificate(data)
	if err != nil {
		return nil, fmt.Errorf("certificate %s: %w", file, err)
	}
	return parsed, nil
}
