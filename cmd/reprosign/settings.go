package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/admin/usage"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/proxy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// systemConfig is the configuration file that is read if the user has none.
const systemConfig = "/etc/reprosign/config.toml"

func defaultSettings() settings.CLI {
	return settings.CLI{Role: string(bus.RolePublisher), Color: "auto"}
}

// busSettings names the settings of commands that talk to the coordinator.
var busSettings = []string{"role", "name", "nats-url", "nats-seed", "nats-ca", "nats-patience"}

// defineSettings creates the flags of all settings in a.settingFlags. Each command adds
// those that it uses with addSettingFlags.
func (a *app) defineSettings() error {
	a.settingFlags = pflag.NewFlagSet("settings", pflag.ContinueOnError)
	if err := config.Flags(a.settingFlags, defaultSettings()); err != nil {
		return err
	}
	for _, name := range busSettings {
		if err := a.settingFlags.SetAnnotation(name, busAnnotation, nil); err != nil {
			return err
		}
	}
	return nil
}

// environOf returns the environment for a command that has its own settings type S, such as
// reprosign witness. own is a value of that type. The result omits the REPROSIGN_ variables
// that [settings.CLI] has and S lacks, so that they are not rejected as unknown settings.
func environOf[S any](a *app, own S) []string {
	flags := pflag.NewFlagSet("own", pflag.ContinueOnError)
	if err := config.Flags(flags, own); err != nil {
		panic(err) // a programming error in S, which shows at the first start
	}
	return slices.DeleteFunc(slices.Clone(a.environ), func(v string) bool {
		name, _, _ := strings.Cut(strings.TrimPrefix(v, "REPROSIGN_"), "=")
		flag := strings.ToLower(strings.ReplaceAll(name, "_", "-"))
		return strings.HasPrefix(v, "REPROSIGN_") && flags.Lookup(flag) == nil && a.settingFlags.Lookup(flag) != nil
	})
}

// loadSettings sets a.settings from the defaults, the configuration file, the environment
// and the flags.
func (a *app) loadSettings() error {
	file, err := a.configFile()
	if err != nil {
		return err
	}
	// The command is about to create the file, so there is nothing to read.
	if a.newConfig {
		file = ""
	}
	a.settings, err = config.Load(config.Source{File: file, Environ: a.environ, Flags: a.settingFlags}, defaultSettings())
	a.Color = a.settings.Color
	// Correct the paths in the settings if the publisher's directory has been moved.
	setup.FollowMovedPublisher(file, &a.settings)
	// A file is missing, and $REPROSIGN_CONFIG, not --config, has named the configuration
	// file.
	if a.config == "" && a.getenv(config.FileVariable) != "" && errors.Is(err, fs.ErrNotExist) {
		return failure.Advise(err, "the variable %s names this file; correct it, or run: unset %[1]s", config.FileVariable)
	}
	if err != nil {
		return err
	}
	return console.OneOf("color", a.settings.Color, "auto", "always", "never")
}

// configFile returns the configuration file named by --config or $REPROSIGN_CONFIG, or else
// the first default file that exists. It returns "" if there is none.
func (a *app) configFile() (string, error) {
	if named := cmp.Or(a.config, a.getenv(config.FileVariable)); named != "" {
		return named, nil
	}
	var places []string
	if dir := a.getenv("XDG_CONFIG_HOME"); filepath.IsAbs(dir) {
		places = append(places, filepath.Join(dir, "reprosign", "config.toml"))
	} else if home := a.getenv("HOME"); home != "" {
		places = append(places, filepath.Join(home, ".config", "reprosign", "config.toml"))
	}
	for _, place := range append(places, systemConfig) {
		_, err := os.Stat(place)
		if err == nil {
			return place, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("looking for the configuration: %w", err)
		}
	}
	return "", nil
}

// getenv returns the last value of an environment variable.
func (a *app) getenv(name string) string {
	value := ""
	for _, v := range a.environ {
		if rest, ok := strings.CutPrefix(v, name+"="); ok {
			value = rest
		}
	}
	return value
}

// connect connects to the message bus as the party that the settings name. It retries an
// unavailable server until the command's deadline, or for the duration in the setting
// nats-patience if that is longer. As a side effect, it may update the user's trust file to
// a newer policy; see [app.advanceTrust].
func (a *app) connect(ctx context.Context) (*bus.Conn, error) {
	s := a.settings
	if a.isUnconfigured() {
		return nil, usage.NoConfiguration("no bus to connect to", "--name, --nats-url and --nats-seed")
	}
	var missing []error
	for _, setting := range [][2]string{{"name", s.Name}, {"nats-url", s.NATS.URL}, {"nats-seed", s.NATS.Seed}} {
		if setting[1] == "" {
			missing = append(missing, fmt.Errorf("setting %s is missing; pass --%[1]s or put it into the configuration file", setting[0]))
		}
	}
	if missing != nil {
		return nil, failure.New(failure.Usage, errors.Join(missing...))
	}
	if err := console.OneOf("role", s.Role, string(bus.RolePublisher), string(bus.RoleRebuilder)); err != nil {
		return nil, err
	}
	busConfig := a.busConfig()

	// The first attempt fails at once if the bus is unreachable, so that the user gets
	// advice before any retry.
	conn, err := bus.Connect(ctx, busConfig)
	if refusal, ok := errors.AsType[*proxy.Error](err); ok && refusal.Status == http.StatusForbidden && bus.OverHTTPS(busConfig.URL) != "" {
		a.Hintf("if the proxy allows only port 443, try --nats-url %s", bus.OverHTTPS(busConfig.URL))
	}

	// Retry an unavailable bus. If the command has no deadline, time.Until is negative, and
	// the setting alone limits the retries.
	if patience := max(busConfig.Patience, time.Until(a.deadline)); bus.KindOf(err) == bus.KindUnavailable && patience > 0 {
		if a.deadline.IsZero() {
			a.Warnf("%v; retrying for %v", err, patience)
		}
		// The command still waits, because a script may have just started the installation.
		if start := a.startAdvice(); start != "" {
			a.Hintf("%s", start)
		}
		retryCtx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		busConfig.Once = false
		conn, err = bus.Connect(retryCtx, busConfig)
	}

	// ErrNotAdded means that the bus does not know the party's key. A publisher retries
	// briefly, in case the admins have just added it.
	if errors.Is(err, bus.ErrNotAdded) && busConfig.Identity.Role == bus.RolePublisher {
		conn, err = a.awaitAdmission(ctx, busConfig, err)
	}

	// No more retries follow. Add advice to an error that remains.
	if errors.Is(err, bus.ErrNotAdded) {
		for _, advice := range slices.Backward(a.keyOwner().UnknownKeysAdvice()) { // The outermost is printed first.
			err = failure.Advise(err, "%s", advice)
		}
	}
	if bus.KindOf(err) == bus.KindUnavailable {
		err = failure.Advise(err, "%s", a.newAddressAdvice())
		return nil, failure.Advise(err, "nothing was changed; %s", cmp.Or(a.startAdvice(), "check that the bus is running at "+s.NATS.URL))
	}
	if err != nil {
		return nil, err
	}
	a.advanceTrust(a.policiesForTrust(ctx, conn))
	// Retry requests that fail temporarily until the command's deadline.
	conn.RepeatUntil(a.deadline)
	return conn, nil
}

// busConfig returns the configuration for a single attempt to connect as the party that the settings name.
func (a *app) busConfig() bus.Config {
	s := a.settings
	return bus.Config{
		URL: s.NATS.URL, CAFile: s.NATS.CA, SeedFile: s.NATS.Seed, Once: true, Patience: time.Duration(s.NATS.Patience),
		Identity: bus.Identity{Role: bus.Role(s.Role), Name: s.Name}, Waiting: a.reportWaiting,
	}
}

// keyOwner returns the party that the settings name.
func (a *app) keyOwner() setup.KeyOwner {
	owner := setup.KeyOwner{Role: a.settings.Role, Name: a.settings.Name}
	if file, _ := a.configFile(); file != "" { // An error here would already have ended the command.
		owner.Dir, _ = filepath.Abs(filepath.Dir(file)) // If this fails, the advice uses placeholders.
	}
	return owner
}

// awaitAdmission retries a connection that the bus refused because it did not know the key.
// The bus loads a new policy only a moment after policy edit has returned. If the retries
// fail for a few seconds, awaitAdmission returns refusal, the original error, unless ctx is
// done.
func (a *app) awaitAdmission(ctx context.Context, busConfig bus.Config, refusal error) (*bus.Conn, error) {
	timeout := 7 * time.Second
	if !a.deadline.IsZero() {
		timeout = min(timeout, time.Until(a.deadline))
	}
	retryCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	busConfig.Once = false
	// Setting Connecting makes Connect retry while the bus does not know the key.
	busConfig.Connecting = func(error) {
		a.reportWaiting(fmt.Sprintf("the bus does not know the key of %s; if the admins have just added it, that takes a few seconds", busConfig.Identity))
	}
	conn, err := bus.Connect(retryCtx, busConfig)
	if err != nil && ctx.Err() == nil {
		return nil, refusal
	}
	return conn, err
}
