package hsm

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/signer/key"
)

// Report is the result of [Device.Check].
type Report struct {
	// Findings are never empty. A difference from the settings and a needless right are at least
	// a [health.Problem].
	Findings []health.Finding `json:"findings"`
	// Unchecked says what could not be seen, and why.
	Unchecked []string `json:"unchecked"`
}

// check adds to a survey what setup does not compare: rights, firmware, the TLS key and backups.
type check struct {
	*survey

	report Report
	about  string // the device's id and version, if they were seen
}

// Check examines the device and its backups. It changes nothing and makes no signature. As the
// administrator, for whom it may ask for shares or passphrases, it sees more.
//
// An error means that the device could not be examined, as when it is unavailable or a share is wrong.
func (d *Device) Check(ctx context.Context, asAdmin bool) (Report, error) {
	c := &check{survey: &survey{Device: d, asAdmin: asAdmin}}
	if err := c.checkSettings(); err != nil {
		return Report{}, failure.Usagef("the signer's settings: %w", err)
	}
	if err := c.device(ctx); err != nil {
		return Report{}, err
	}
	c.backups()
	return c.report, nil
}

func (c *check) add(level health.Level, topic health.Topic, text, advice string) {
	c.report.Findings = append(c.report.Findings, health.Finding{Level: level, Topic: topic, Text: text, Advice: advice})
}

func (c *check) addError(level health.Level, topic health.Topic, err error) {
	c.add(level, topic, err.Error(), strings.Join(failure.Advice(err), "; "))
}

func (c *check) unchecked(what string) { c.report.Unchecked = append(c.report.Unchecked, what) }

func (c *check) device(ctx context.Context) error {
	if trusted, err := c.tlsKey(ctx); !trusted {
		c.unchecked("everything in the HSM, because it did not prove its identity")
		return err
	}
	err := c.identity(ctx)
	_, isOther := errors.AsType[*otherDeviceError](err)
	switch {
	case isOther:
		c.addError(health.Stopped, health.Device, err)
		c.unchecked("everything in the HSM, because it is not the expected device")
		return nil
	case errors.Is(err, key.ErrLocked):
		c.addError(health.Stopped, health.Device, err)
		c.unchecked("users, keys and firmware, because the HSM is not operational")
		return c.compare(ctx, c.clock)
	case err != nil:
		return err
	}
	if err := c.compare(ctx, append(c.comparisons(), c.rights, c.firmwareFaults)...); err != nil {
		return err
	}
	if !c.asAdmin && !c.isNew {
		c.unchecked("the device's id, firmware and boot mode, because they require its administrator; use --share or --as-admin")
	}
	if !health.Worst(c.report.Findings).AtLeast(health.Problem) {
		text := "the HSM at " + c.Settings.NetHSM.URL + c.about + " matches the settings"
		if len(c.report.Unchecked) > 0 {
			text += ", as far as it was checked"
		}
		c.add(health.OK, health.Device, text, "")
	}
	return nil
}

// compare takes an error of one step as a finding, so that it does not hide those of the others.
// It gives up only if the device cannot be asked any more, or the person must correct the command.
func (c *check) compare(ctx context.Context, list ...func(context.Context) error) error {
	for _, step := range list {
		err := step(ctx)
		c.takeDifferences()
		switch {
		case err == nil:
		case ctx.Err() != nil, errors.Is(err, key.ErrUnavailable), errors.Is(err, key.ErrLocked), failure.StatusOf(err) == failure.Usage:
			return err
		default:
			c.addError(health.Problem, health.Device, err)
		}
	}
	return nil
}

func (c *check) takeDifferences() {
	for _, difference := range c.found {
		level, advice := health.Problem, difference.Advice
		if difference.Stops {
			level = health.Stopped
		}
		if difference.Change != "" {
			advice = fmt.Sprintf("reprosign hsm setup will %s", difference.Change)
		}
		c.add(level, health.Device, difference.Problem, advice)
	}
	c.found = nil
}
