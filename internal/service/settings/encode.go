package settings

import (
	"reflect"
	"slices"

	"github.com/pelletier/go-toml/v2"
)

// Encode returns file, one of this package's structs, as TOML that is sorted by name. It
// leaves out zero values, so that the program's defaults apply, except for the settings in
// keep, such as "nats.ca".
func Encode(file any, keep ...string) ([]byte, error) {
	return toml.Marshal(tableOf(reflect.ValueOf(file), "", keep))
}

// tableOf returns the struct v as a TOML table. prefix is the dotted path of that table,
// such as "nats.", and keep is as in [Encode].
func tableOf(v reflect.Value, prefix string, keep []string) map[string]any {
	table := map[string]any{}
	for _, field := range reflect.VisibleFields(v.Type()) {
		name := field.Tag.Get("toml")
		switch value := v.FieldByIndex(field.Index); {
		case field.Anonymous: // VisibleFields lists its fields next
		case value.Kind() == reflect.Struct:
			if inner := tableOf(value, prefix+name+".", keep); len(inner) > 0 {
				table[name] = inner
			}
		case value.IsZero() && !slices.Contains(keep, prefix+name):
		case value.Kind() == reflect.Slice && value.Type().Elem().Kind() == reflect.Struct:
			var list []map[string]any
			for _, item := range value.Seq2() {
				list = append(list, tableOf(item, prefix+name+".", keep))
			}
			table[name] = list
		default:
			table[name] = value.Interface()
		}
	}
	return table
}
