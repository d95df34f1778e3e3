// Package recipe reads the recipes that people write, and makes recipes for Debian source
// packages, Go modules and Git tags.
package recipe

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/go-json-experiment/json"
	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/token"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/savedtext"
	"github.com/reprosign/reprosign/internal/format/yamlguard"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// Checker returns an error if rebuilders would reject the recipe of a request. A recipe
// names a back-end (the kind of build), its parameters and the source files. The caller
// supplies the Checker, because the checks are in the back-ends, which this package does
// not import.
type Checker func(attest.Request) error

// maxFile bounds a recipe as people write it, with comments and spaces.
const maxFile = 4 * attest.MaxRecipe

// read reads and parses the recipe file at path; "-" is standard input.
func read(path string) (attest.Recipe, error) {
	data, err := userfile.ReadFile(path, maxFile)
	if err != nil {
		return attest.Recipe{}, err
	}
	r, err := Parse(data)
	if err != nil {
		return attest.Recipe{}, fmt.Errorf("recipe %s: %w", path, savedtext.Explain(err, data))
	}
	return r, nil
}

// document is the syntax of a handwritten recipe. Size is a pointer, so that a missing size
// can be reported instead of being read as an empty file.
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
	data, err := savedtext.Normalize(data)
	if err != nil {
		return attest.Recipe{}, fmt.Errorf("%w; a recipe is JSON or YAML, and a Debian source package is named by its .dsc", err)
	}
	if !bytes.HasPrefix(bytes.TrimSpace(data), []byte("{")) {
		converted, err := jsonOfYAML(data)
		if err != nil {
			return attest.Recipe{}, err
		}
		data = converted
	}
	var d document
	if err := json.Unmarshal(data, &d, json.RejectUnknownMembers(true)); err != nil {
		return attest.Recipe{}, savedtext.PlainJSONError(err)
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

func setIfNotEmpty(parameters map[string]string, name, value string) {
	if value != "" {
		parameters[name] = value
	}
}

// maxYAMLTokens limits the number of YAML tokens in a recipe.
const maxYAMLTokens = 16 << 10

// jsonOfYAML converts a recipe from YAML to JSON.
func jsonOfYAML(data []byte) ([]byte, error) {
	if err := checkTokens(string(data)); err != nil {
		return nil, err
	}
	file, err := yamlguard.Parse(string(data), yamlguard.Limits{Tokens: maxYAMLTokens})
	if err != nil {
		return nil, err
	}
	documents := len(yamlguard.Documents(file))
	switch documents {
	case 0:
		return nil, errors.New("it is empty")
	case 1:
		// A digest that happens to look like a number becomes one here, and is
		// then refused, never misread.
		return yaml.YAMLToJSON(data)
	}
	return nil, fmt.Errorf("it contains %d YAML documents, separated by lines of ---; put each recipe into a file of its own", documents)
}

// checkTokens rejects octal numbers and aliases. A number with a leading zero would be
// misread, and a few lines of aliases can expand to more than fits into memory.
func checkTokens(text string) error {
	for _, w := range lexer.Tokenize(text) {
		switch w.Type {
		case token.AliasType:
			return fmt.Errorf("line %d: YAML aliases (*name) are not supported in recipes; write out the value, or put the text in quotes", w.Position.Line)
		case token.OctetIntegerType:
			return fmt.Errorf("line %d: %s is an octal number in YAML; write it without the zero, or put it in quotes", w.Position.Line, w.Value)
		default:
		}
	}
	return nil
}
