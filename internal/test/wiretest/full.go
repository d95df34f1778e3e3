// Package wiretest checks that the current messages and responses, with all members set,
// are compatible with those of released versions.
package wiretest

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

// Full returns a value whose exported fields are all set, at any depth. Slices and maps
// have one item. It panics if T contains a kind of value that it cannot fill, such as an
// interface.
func Full[T any]() T {
	var value T
	fill(reflect.ValueOf(&value).Elem())
	return value
}

func fill(v reflect.Value) {
	if text, ok := v.Addr().Interface().(*jsontext.Value); ok {
		*text = jsontext.Value(`{}`)
		return
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString("text")
	case reflect.Int, reflect.Int64:
		v.SetInt(1)
	case reflect.Uint64, reflect.Uint8:
		v.SetUint(1)
	case reflect.Float64:
		v.SetFloat(1)
	case reflect.Map:
		key, item := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key)
		fill(item)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, item)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Array:
		for i := range v.Len() {
			fill(v.Index(i))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				fill(v.Field(i))
			}
		}
	default:
		panic(fmt.Sprintf("no value for a %v", v.Type()))
	}
}

// Members maps the dotted path of each member of a JSON text to the kind of its value. For
// example, "release.votes[].view" maps to "string".
func Members(text []byte) (map[string]string, error) {
	var value any
	if err := json.Unmarshal(text, &value); err != nil {
		return nil, err
	}
	all := map[string]string{}
	var walk func(path string, value any)
	walk = func(path string, value any) {
		all[path] = fmt.Sprintf("%T", value)
		switch value := value.(type) {
		case map[string]any:
			all[path] = "object"
			for name, v := range value {
				walk(strings.TrimPrefix(path+"."+name, "."), v)
			}
		case []any:
			all[path] = "list"
			for _, v := range value {
				walk(path+"[]", v)
			}
		}
	}
	walk("", value)
	return all, nil
}
