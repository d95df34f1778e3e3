package config

import (
	"encoding"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// Duration is a time.Duration, written as 90s, 1h30m or 2d.
type Duration time.Duration

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) error {
	parsed, err := policy.ParseDuration(string(text))
	if err != nil {
		return err
	}
	*d = Duration(parsed)
	return nil
}

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// Time is an attest.Time, written as 2027-01-31T12:00:00Z. The zero value is written as an empty string.
type Time attest.Time

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *Time) UnmarshalText(text []byte) error {
	if len(text) == 0 {
		*t = 0
		return nil
	}
	return (*attest.Time)(t).UnmarshalText(text)
}

// MarshalText implements encoding.TextMarshaler.
func (t Time) MarshalText() ([]byte, error) {
	if t == 0 {
		return nil, nil
	}
	return attest.Time(t).MarshalText()
}

// setting is one scalar, or list of strings, in a configuration struct. Lists of structs
// and maps can only be set in the file, and have no setting.
type setting struct {
	key    string // dotted TOML key
	help   string
	secret bool
	value  reflect.Value
}

// settingsOf lists the settings of the struct that into points to.
func settingsOf(into any) ([]setting, error) {
	v := reflect.ValueOf(into).Elem()
	if v.Kind() != reflect.Struct {
		return nil, fmt.Errorf("configuration is a %v, must be a struct", v.Type())
	}
	return settingsInStruct(v, "", false), nil
}

// settingsInStruct lists the settings of a struct, and of the structs in it. Their keys begin with path.
// If secret is true, all of them are secrets.
func settingsInStruct(v reflect.Value, path string, secret bool) []setting {
	var all []setting
	for i := range v.NumField() {
		field := v.Type().Field(i)
		name, _, _ := strings.Cut(field.Tag.Get("toml"), ",")
		if !field.IsExported() || name == "-" {
			continue
		}
		if field.Anonymous && name == "" { // as in TOML, its settings belong to the outer struct
			all = append(all, settingsInStruct(v.Field(i), path, secret)...)
			continue
		}
		if name == "" {
			name = strings.ToLower(field.Name)
		}
		s := setting{
			key: path + name, help: field.Tag.Get("help"),
			secret: secret || isSecret(field), value: v.Field(i),
		}
		switch {
		case s.hasTextForm():
			all = append(all, s)
		case s.value.Kind() == reflect.Struct:
			all = append(all, settingsInStruct(s.value, s.key+".", s.secret)...)
		}
	}
	return all
}

// variable returns the name of the setting's environment variable.
func (s setting) variable() string {
	return prefix + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(s.key))
}

func (s setting) flag() string { return strings.NewReplacer(".", "-", "_", "-").Replace(s.key) }

func (s setting) isBool() bool { return s.value.Kind() == reflect.Bool }

func (s setting) isList() bool {
	return s.value.Kind() == reflect.Slice && s.value.Type().Elem().Kind() == reflect.String
}

func (s setting) unmarshaler() (encoding.TextUnmarshaler, bool) {
	u, ok := s.value.Addr().Interface().(encoding.TextUnmarshaler)
	return u, ok
}

// hasTextForm reports whether [setting.set] can parse a value of the setting's type.
func (s setting) hasTextForm() bool {
	_, text := s.unmarshaler()
	return text || s.isBool() || s.isList() || s.value.Kind() == reflect.String || s.value.CanInt()
}

// set parses text from an environment variable or a flag, and stores the value.
func (s setting) set(text string) error {
	if u, ok := s.unmarshaler(); ok {
		return u.UnmarshalText([]byte(text))
	}
	switch {
	case s.isBool():
		b, err := strconv.ParseBool(text)
		if err != nil {
			return fmt.Errorf("%q is neither true nor false", text)
		}
		s.value.SetBool(b)
	case s.isList():
		list := reflect.MakeSlice(s.value.Type(), 0, 1)
		for item := range strings.SplitSeq(text, ",") {
			item = strings.TrimSpace(item)
			if item != "" {
				list = reflect.Append(list, reflect.ValueOf(item).Convert(s.value.Type().Elem()))
			}
		}
		s.value.Set(list)
	case s.value.CanInt():
		n, err := strconv.ParseInt(text, 10, s.value.Type().Bits())
		if err != nil {
			return fmt.Errorf("%q is not an integer, or is out of range", text)
		}
		s.value.SetInt(n)
	default:
		s.value.SetString(text)
	}
	return nil
}

// text formats the value in the form that set parses.
func (s setting) text() string {
	if m, ok := s.value.Interface().(encoding.TextMarshaler); ok {
		text, err := m.MarshalText()
		if err != nil {
			return ""
		}
		return string(text)
	}
	if s.isList() {
		items := make([]string, s.value.Len())
		for i := range items {
			items[i] = s.value.Index(i).String()
		}
		return strings.Join(items, ",")
	}
	return fmt.Sprint(s.value.Interface())
}

// masked is printed in place of a secret string that is set.
const masked = "(set, not shown)"

// Effective returns the settings as TOML. It masks secret strings, and zeroes secrets of
// other types, also in lists of tables. It does not look for secrets inside maps.
func Effective[T any](cfg T) (string, error) {
	maskSecrets(reflect.ValueOf(&cfg).Elem()) // cfg is a copy of the caller's settings
	data, err := toml.Marshal(cfg)
	if err != nil {
		return "", fmt.Errorf("writing the configuration: %w", err)
	}
	return string(data), nil
}

// maskSecrets masks the secret fields of v and of all structs in v. It replaces each slice
// with a copy first, because the caller's settings share the slice's elements.
func maskSecrets(v reflect.Value) {
	if v.Kind() == reflect.Slice && !v.IsNil() {
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		for i := range v.Len() {
			maskSecrets(v.Index(i))
		}
	}
	if v.Kind() != reflect.Struct {
		return
	}
	for field, value := range v.Fields() {
		switch {
		case !field.IsExported() || value.IsZero():
		case !isSecret(field):
			maskSecrets(value)
		case value.Kind() == reflect.String:
			value.SetString(masked)
		default:
			value.SetZero()
		}
	}
}

// isSecret reports whether field is tagged as a secret.
func isSecret(field reflect.StructField) bool { return field.Tag.Get("secret") == "true" }
