//go:build e2e

package upgrade_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestE2ESettingsOfAReleasedVersionMeanWhatTheyDid(t *testing.T) {
	t.Parallel()
	bin := t.TempDir()
	harness.BuildPrograms(t, bin)
	for name, command := range map[string]string{
		"coordinator": "reprosign-coordinator", "dashboard": "reprosign-dashboard", "rebuilder": "reprosign-rebuilder",
		"signer": "reprosign-signer", "witness": "reprosign witness", "monitor": "reprosign log monitor",
	} {
		inForce := settingsPrinter(t, bin, command)
		printed := settingsIn(t, supported.read(t, "settings/"+name+".printed"))
		wantSettings(t, command+" with a file", printed, inForce(nil, "--config", filepath.Join(supported.dir, "settings", name+".toml")))

		given := map[string]string{}
		var environ, flags []string
		for key, value := range printed {
			flag := "--" + strings.NewReplacer(".", "-", "_", "-").Replace(key)
			if !supported.hasFlag(t, command, flag) {
				continue // a table in a list, or it may hold a secret: it is read from the file alone
			}
			given[key] = value
			environ = append(environ, variable(key)+"="+value)
			flags = append(flags, flag+"="+value)
		}
		wantSettings(t, command+" with variables", given, inForce(environ))
		wantSettings(t, command+" with flags", given, inForce(nil, flags...))
	}

	// This one does not print its settings. It says which file of trust it misses.
	bundles, err := filepath.Glob(filepath.Join(supported.lastRecorded(t).dir, "evidence/*"))
	if err != nil || len(bundles) == 0 {
		t.Fatalf("no evidence: %v", err)
	}
	file := filepath.Join(supported.dir, "settings/cli.toml")
	settings := settingsIn(t, supported.read(t, "settings/cli.toml"))
	var environ []string
	for key, value := range settings {
		environ = append(environ, variable(key)+"="+value)
	}
	for _, given := range []struct{ environ, args []string }{{environ: environ}, {args: []string{"--config", file}}} {
		show := exec.CommandContext(t.Context(), filepath.Join(bin, "reprosign"), append([]string{"evidence", "show", bundles[0]}, given.args...)...)
		show.Env = append(given.environ, "HOME="+t.TempDir())
		if out, _ := show.CombinedOutput(); !strings.Contains(string(out), "open "+settings["trust"]) {
			t.Errorf("%q, variables %q: trust is %s, got %s", show.Args, given.environ, settings["trust"], out)
		}
	}
}

// variable returns the environment variable of a setting.
func variable(key string) string {
	return "REPROSIGN_" + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
}

// settingsPrinter returns a function that has a command print the settings in force.
func settingsPrinter(t *testing.T, bin, command string) func(environ []string, args ...string) map[string]string {
	words := strings.Fields(command)
	return func(environ []string, args ...string) map[string]string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), filepath.Join(bin, words[0]), append(append(words[1:], "--print-config"), args...)...)
		cmd.Env = append(environ, "HOME="+t.TempDir())
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("%s %q, variables %q: %v\n%s", command, args, environ, err, out)
			return nil
		}
		return settingsIn(t, out)
	}
}

// settingsIn returns the settings in a TOML file by dotted key, as text.
func settingsIn(t *testing.T, data []byte) map[string]string {
	t.Helper()
	var tables map[string]any
	testkit.Check(t, toml.Unmarshal(data, &tables))
	all := map[string]string{}
	var walk func(key string, value any)
	walk = func(key string, value any) {
		switch value := value.(type) {
		case map[string]any:
			for name, v := range value {
				walk(strings.TrimPrefix(key+"."+name, "."), v)
			}
		case []any:
			var words []string
			for i, v := range value {
				if word, ok := v.(string); ok {
					words = append(words, word)
				} else {
					walk(fmt.Sprint(key, ".", i), v)
				}
			}
			all[key] = strings.Join(words, ",")
		default:
			all[key] = fmt.Sprint(value)
		}
	}
	walk("", tables)
	return all
}

// wantSettings checks that all settings of then have the values of then. There may be others.
func wantSettings(t *testing.T, who string, then, now map[string]string) {
	t.Helper()
	for key, value := range then {
		if got, ok := now[key]; !ok || got != value {
			t.Errorf("%s: setting %s is %q, was %q", who, key, got, value)
		}
	}
}

// hasFlag reports whether a command had a flag.
func (r released) hasFlag(t *testing.T, command, flag string) bool {
	t.Helper()
	for line := range strings.Lines(string(r.read(t, "cli.txt"))) {
		if known, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), command+" "), " "); known == flag && strings.HasPrefix(line, command+" --") {
			return true
		}
	}
	return false
}
