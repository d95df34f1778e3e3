// Package configtest checks a program's example configuration file, whose comments document
// the program's settings.
package configtest

import (
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Example loads the example file at path over defaults, and returns the settings. It fails
// the test unless the file contains every setting, each with a comment directly above it.
// In a list of tables, only the first table must be complete, and the whole list may be
// commented out.
func Example[T any](t *testing.T, path string, defaults T) T {
	t.Helper()
	settings, err := config.Load(config.Source{File: path}, defaults)
	testkit.Check(t, err)
	data, err := os.ReadFile(path)
	testkit.Check(t, err)
	var given map[string]any
	testkit.Check(t, toml.Unmarshal(data, &given))
	for _, key := range missingSettings(reflect.TypeFor[T](), given) {
		if !strings.Contains(string(data), "\n# [["+key+"]]\n") { // an optional list of tables may be commented out
			t.Errorf("%s: setting %s is missing", path, key)
		}
	}
	lines := strings.Split(string(data), "\n")
	for i, line := range lines {
		isSetting := strings.Contains(line, "=") && !strings.HasPrefix(line, "#")
		if isSetting && (i == 0 || !strings.HasPrefix(lines[i-1], "#")) {
			t.Errorf("%s:%d: no comment above %q", path, i+1, line)
		}
	}
	return settings
}

// missingSettings returns the sorted, dotted keys of the fields of a struct type that a
// decoded TOML table lacks.
func missingSettings(settings reflect.Type, given map[string]any) []string {
	var missing []string
	for field := range settings.Fields() {
		name := field.Tag.Get("toml")
		if field.Anonymous && name == "" {
			missing = append(missing, missingSettings(field.Type, given)...)
			continue
		}
		value, ok := given[name]
		if !ok {
			missing = append(missing, name)
			continue
		}
		fieldType := field.Type
		// Of a list of tables, check only the first table.
		tables, isList := value.([]any)
		if isList && fieldType.Kind() == reflect.Slice && fieldType.Elem().Kind() == reflect.Struct && len(tables) > 0 {
			fieldType, value = fieldType.Elem(), tables[0]
		}
		table, isTable := value.(map[string]any)
		if !isTable || fieldType.Kind() != reflect.Struct {
			continue
		}
		for _, key := range missingSettings(fieldType, table) {
			missing = append(missing, name+"."+key)
		}
	}
	return slices.Sorted(slices.Values(missing))
}

// Credentials returns the names of the systemd credentials that the settings
// in a file refer to, sorted.
func Credentials(t *testing.T, path string) []string {
	t.Helper()
	data, err := os.ReadFile(path)
	testkit.Check(t, err)
	var given map[string]any
	testkit.Check(t, toml.Unmarshal(data, &given))
	names := map[string]bool{}
	var walk func(any)
	walk = func(value any) {
		switch value := value.(type) {
		case string:
			if id, ok := strings.CutPrefix(value, "credential:"); ok {
				names[id] = true
			}
		case map[string]any:
			for v := range maps.Values(value) {
				walk(v)
			}
		case []any:
			for _, v := range value {
				walk(v)
			}
		}
	}
	walk(given)
	return slices.Sorted(maps.Keys(names))
}
