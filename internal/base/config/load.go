package config

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pelletier/go-toml/v2"
	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/savedtext"
)

// FileVariable is the environment variable that names the configuration file of the command
// reprosign. It is not a setting, and [Load] ignores it.
const FileVariable = prefix + "CONFIG"

const (
	// prefix of the environment variables that are settings.
	prefix = "REPROSIGN_"
	// maxFile bounds a configuration file, in bytes.
	maxFile = 1 << 20
)

var (
	// ErrFile marks every error of [Load] that is about the configuration file.
	ErrFile = errors.New("the configuration file cannot be used")
	// ErrNoSuchSetting reports an unknown setting in the configuration file.
	ErrNoSuchSetting = errors.New("no such setting")
)

// Source specifies where [Load] reads settings.
type Source struct {
	File    string         // TOML; empty means none
	Environ []string       // as from os.Environ
	Flags   *pflag.FlagSet // defined with Flags, and parsed; nil means none
}

// Load returns a program's settings. It starts with defaults, and applies the file, the
// environment and the flags of s, in that order. It resolves the paths from the file with
// [ResolvePaths], and finally expands a leading "~/" in strings. On an error, it returns
// defaults.
func Load[T any](s Source, defaults T) (T, error) {
	cfg := defaults
	if s.File != "" {
		if err := loadFile(s.File, &cfg); err != nil {
			return defaults, failure.Mark(err, ErrFile)
		}
		ResolvePaths(s.File, &cfg)
	}
	settings, err := settingsOf(&cfg)
	if err != nil {
		return defaults, err
	}
	if err := loadEnvironment(s.Environ, settings); err != nil {
		return defaults, err
	}
	if err := loadFlags(s.Flags, settings); err != nil {
		return defaults, err
	}
	if err := expandHome(reflect.ValueOf(&cfg).Elem(), s.Environ); err != nil {
		return defaults, err
	}
	return cfg, nil
}

// expandHome replaces a leading "~/" with the home directory in the strings of v,
// recursively. The shell does not expand a path in a file, or in a flag such as
// --key=~/key.pem.
func expandHome(v reflect.Value, environ []string) error {
	switch v.Kind() {
	case reflect.String:
		rest, ok := strings.CutPrefix(v.String(), "~/")
		if !ok || !v.CanSet() {
			return nil
		}
		home := ""
		for _, variable := range environ {
			if value, ok := strings.CutPrefix(variable, "HOME="); ok {
				home = value
			}
		}
		if home == "" {
			return fmt.Errorf("reading the settings: %s: the variable HOME is not set; give an absolute path", v.String())
		}
		v.SetString(filepath.Join(home, rest))
	case reflect.Struct:
		for _, field := range v.Fields() {
			if err := expandHome(field, environ); err != nil {
				return err
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			if err := expandHome(v.Index(i), environ); err != nil {
				return err
			}
		}
	default: // no other kind holds a path
	}
	return nil
}

func loadFile(path string, into any) error {
	data, err := userfile.ReadText(path, maxFile)
	if err != nil {
		return fmt.Errorf("reading the configuration: %w", err)
	}
	err = toml.NewDecoder(bytes.NewReader(data)).DisallowUnknownFields().Decode(into)
	var unknown *toml.StrictMissingError
	switch {
	case errors.As(err, &unknown):
		var all []error
		for _, e := range unknown.Errors {
			line, _ := e.Position()
			all = append(all, fmt.Errorf("%s:%d: %w: %s", path, line, ErrNoSuchSetting, strings.Join(e.Key(), ".")))
		}
		return fmt.Errorf("reading the configuration: %w", errors.Join(all...))
	case err != nil:
		return fmt.Errorf("reading the configuration: %w", ExplainTOML(path, data, err))
	}
	return nil
}

// firstByte matches how the TOML decoder names a character outside ASCII: it takes the
// character's first byte for a code point.
var firstByte = regexp.MustCompile(`U\+00[C-F][0-9A-F] '.'`)

// ExplainTOML rewords err, the TOML decoder's error for text, the content of the file at
// path. The result names the file, and for a syntax error also the line. It returns nil if
// err is nil.
func ExplainTOML(path string, text []byte, err error) error {
	if err == nil {
		return nil
	}
	broken, ok := errors.AsType[*toml.DecodeError](err)
	if !ok {
		return fmt.Errorf("%s: %w", path, err)
	}
	// The library's long message is not used, because it quotes lines, which may hold a secret.
	line, column := broken.Position()
	message := firstByte.ReplaceAllStringFunc(strings.TrimPrefix(broken.Error(), "toml: "), func(wrong string) string {
		for _, r := range string(bytes.Split(text, []byte("\n"))[line-1][column-1:]) {
			if r >= utf8.RuneSelf {
				return fmt.Sprintf("%#U", r)
			}
		}
		return wrong
	})
	return savedtext.Explain(fmt.Errorf("%s:%d: %s", path, line, message), text)
}

func loadEnvironment(environ []string, settings []setting) error {
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		if !strings.HasPrefix(name, prefix) || name == FileVariable {
			continue
		}
		i := slices.IndexFunc(settings, func(s setting) bool { return s.variable() == name })
		if i < 0 {
			return fmt.Errorf("reading the environment: %s: no such setting", name)
		}
		if settings[i].secret {
			return fmt.Errorf("reading the environment: %s: setting %s may contain a secret and can only be set in the configuration file", name, settings[i].key)
		}
		if err := settings[i].set(value); err != nil {
			return fmt.Errorf("reading the environment: %s: %w", name, err)
		}
	}
	return nil
}

// Flags defines a flag for each setting, except for secrets and for settings without a text
// form, such as maps and lists of tables.
func Flags[T any](flags *pflag.FlagSet, defaults T) error {
	settings, err := settingsOf(&defaults)
	if err != nil {
		return err
	}
	for _, s := range settings {
		if s.secret {
			continue
		}
		if s.isBool() {
			flags.Bool(s.flag(), s.value.Bool(), s.help)
		} else {
			flags.String(s.flag(), s.text(), s.help)
		}
		if table, _, found := strings.Cut(s.key, "."); found {
			flags.Lookup(s.flag()).Annotations = map[string][]string{tableAnnotation: {table}}
		}
	}
	return nil
}

// tableAnnotation is the flag annotation that holds the TOML table of the flag's setting.
const tableAnnotation = "table"

// TableOf returns the top-level TOML table that contains the setting of f, or "" if the
// setting is not in a table.
func TableOf(f *pflag.Flag) string { return strings.Join(f.Annotations[tableAnnotation], "") }

func loadFlags(flags *pflag.FlagSet, settings []setting) error {
	if flags == nil {
		return nil
	}
	for _, s := range settings {
		f := flags.Lookup(s.flag())
		if f == nil || !f.Changed || s.secret {
			continue
		}
		if err := s.set(f.Value.String()); err != nil {
			return fmt.Errorf("reading flag --%s: %w", f.Name, err)
		}
	}
	return nil
}
