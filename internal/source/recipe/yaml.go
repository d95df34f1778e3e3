package recipe

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/token"

	"github.com/reprosign/reprosign/internal/pure/yamlguard"
)

// maxYAMLTokens is twice what the largest recipe needs.
const maxYAMLTokens = 16 << 10

// jsonOfYAML returns the JSON that a recipe in YAML spells.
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

// checkTokens refuses octal numbers and aliases. A few lines of aliases can stand for more than
// fits into memory.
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

// decodeText takes off the mark that some editors put before UTF-8. Packages and
// text in UTF-16 are told by their zero bytes.
func decodeText(data []byte) ([]byte, error) {
	if bytes.IndexByte(data, 0) >= 0 {
		return nil, errors.New("it is not UTF-8 text; a recipe is JSON or YAML, and a Debian source package is named by its .dsc")
	}
	return bytes.TrimPrefix(data, []byte("\ufeff")), nil
}
