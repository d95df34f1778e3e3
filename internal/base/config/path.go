package config

import (
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/osfile"
)

// InputPath resolves path, which appears in the configuration file named file, for an input
// that the program only reads, such as a key or a trust file. A relative path is looked up
// beside the configuration file first, and then in the current directory. If it exists in
// neither place, the result is beside the configuration file.
func InputPath(file, path string) string {
	if !isRelative(path) {
		return path
	}
	beside := besideFile(file, path)
	if !osfile.NameExists(beside) && osfile.NameExists(path) {
		return path
	}
	return beside
}

// DataPath is like [InputPath] for a file or directory that reprosign creates, such as a
// signer's state. It looks in the current directory first, and new data is created there. A
// service must never abandon state that it already has in the current directory, and its
// configuration is often in a read-only directory.
func DataPath(file, path string) string {
	if isOnlyBeside(file, path) {
		return besideFile(file, path)
	}
	return path
}

// isOnlyBeside reports whether the relative path exists beside file, but not in the current
// directory.
func isOnlyBeside(file, path string) bool {
	return isRelative(path) && !osfile.NameExists(path) && osfile.NameExists(besideFile(file, path))
}

// isRelative reports whether path must be resolved against a directory. Standard input, a
// systemd credential and a path that begins with "~/" are not relative.
func isRelative(path string) bool {
	if path == "" || path == "-" || filepath.IsAbs(path) {
		return false
	}
	return !strings.HasPrefix(path, credentialScheme) && !strings.HasPrefix(path, "~/")
}

// besideFile resolves path against the directory of file. It makes the result absolute,
// because some settings are passed to programs that run in another directory.
func besideFile(file, path string) string {
	beside := filepath.Join(filepath.Dir(file), path)
	absolute, err := filepath.Abs(beside)
	if err != nil {
		return beside
	}
	return absolute
}

// ResolvePaths applies [InputPath] to the settings with the tag path:"input", and
// [DataPath] to those with the tag path:"data". settings points to the struct that was
// decoded from file. [Load] calls ResolvePaths itself.
//
// An input that exists in the current directory normally stays there. But if any input
// exists only beside the configuration file, all inputs are looked up there first. In CI,
// the current directory is a checkout that many people can change, and it must not be able
// to override the trust file.
func ResolvePaths(file string, settings any) {
	root := reflect.ValueOf(settings).Elem()
	for _, data := range findTagged(root, "", "data") {
		data.SetString(DataPath(file, data.String()))
	}
	inputs := findTagged(root, "", "input")
	preferBeside := slices.ContainsFunc(inputs, func(input reflect.Value) bool { return isOnlyBeside(file, input.String()) })
	for _, input := range inputs {
		if preferBeside || !osfile.NameExists(input.String()) {
			input.SetString(InputPath(file, input.String()))
		}
	}
}

// findTagged returns the settings in v whose struct tag "path" equals wanted. tag is the
// "path" tag of v itself.
func findTagged(v reflect.Value, tag, wanted string) []reflect.Value {
	var found []reflect.Value
	switch {
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			found = append(found, findTagged(value, field.Tag.Get("path"), wanted)...)
		}
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			found = append(found, findTagged(v.Index(i), tag, wanted)...)
		}
	case tag == wanted:
		found = append(found, v)
	}
	return found
}
