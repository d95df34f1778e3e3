// Package recipe reads the recipes that people write, and makes recipes for Debian source
// packages, Go modules and Git tags.
package recipe

import (
	"bytes"
	"fmt"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// Checker reports why every rebuilder would refuse the recipe of a request. Only the back-ends
// know that, and this package does not import them.
type Checker func(attest.Request) error

// maxFile bounds a recipe as people write it, with comments and spaces.
const maxFile = 4 * attest.MaxRecipe

// read reads a recipe in JSON or YAML; "-" is standard input. Sources
// may stand in any order.
func read(path string) (attest.Recipe, error) {
	data, err := userfile.ReadFile(path, maxFile)
	if err != nil {
		return attest.Recipe{}, err
	}
	r, err := Parse(data)
	if err != nil {
		return attest.Recipe{}, fmt.Errorf("recipe %s: %w", path, err)
	}
	return r, nil
}

// document is a recipe as people write it. A source without size would
// read as an empty file, so there the number may be missing, and is then asked for.
type document struct {
	Backend    string            `json:"backend"`
	Parameters map[string]string `json:"parameters"`
	Sources    []struct {
		Name   string   `json:"name"`
		SHA256 string   `json:"sha256"`
		Size   *int64   `json:"size"`
		URLs   []string `json:"urls"`
	} `json:"sources"`
}

// Parse parses and checks a recipe in JSON or YAML, and sorts its sources.
func Parse(data []byte) (attest.Recipe, error) {
	data, err := decodeText(data)
	if err != nil {
		return attest.Recipe{}, err
	}
	if !bytes.HasPrefix(bytes.TrimSpace(data), []byte("{")) {
		if data, err = jsonOfYAML(data); err != nil {
			return attest.Recipe{}, err
		}
	}
	var d document
	if err := json.Unmarshal(data, &d, json.RejectUnknownMembers(true)); err != nil {
		return attest.Recipe{}, err
	}
	r := attest.Recipe{Backend: d.Backend, Parameters: d.Parameters}
	for i, s := range d.Sources {
		if s.Size == nil {
			return attest.Recipe{}, fmt.Errorf("source %d, %q, has no size: add the file's length in bytes", i+1, s.Name)
		}
		digest, err := userfile.ParseDigest(s.SHA256)
		if err != nil {
			return attest.Recipe{}, fmt.Errorf("source %d, %q: %w", i+1, s.Name, err)
		}
		r.Sources = append(r.Sources, attest.Source{Name: s.Name, SHA256: digest, Size: *s.Size, URLs: s.URLs})
	}
	archive.SortSources(r.Sources)
	return r, r.Check()
}

// set sets a parameter unless it is empty.
func set(parameters map[string]string, name, value string) {
	if value != "" {
		parameters[name] = value
	}
}
