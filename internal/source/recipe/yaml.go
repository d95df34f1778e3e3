package recipe

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"
)

// maxYAMLTokens is twice what the largest recipe needs. The parser's time grows
// with the square of the depth, so a few hundred kilobytes of brackets would
// keep it busy for minutes.
const maxYAMLTokens = 16 << 10

// jsonOfYAML returns the JSON that a recipe in YAML spells. The words are
// looked at before anything is made of them: a few lines of aliases can stand
// for more than fits into memory.
func jsonOfYAML(data []byte) ([]byte, error) {
	words := lexer.Tokenize(string(data))
	if err := checkTokens(words); err != nil {
		return nil, err
	}
	file, err := parser.Parse(words, 0)
	if err != nil {
		return nil, err
	}
	documents := 0
	for _, d := range file.Docs {
		switch d.Body.(type) {
		case nil, *ast.DirectiveNode, *ast.CommentGroupNode:
		default:
			documents++
		}
	}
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

func checkTokens(words token.Tokens) error {
	n := 0
	for _, w := range words {
		switch w.Type {
		case token.AliasType:
			return fmt.Errorf("line %d: YAML aliases (*name) are not supported in recipes; write out the value, or put the text in quotes", w.Position.Line)
		case token.OctetIntegerType:
			return fmt.Errorf("line %d: %s is an octal number in YAML; write it without the zero, or put it in quotes", w.Position.Line, w.Value)
		case token.CommentType:
		default:
			n++
		}
	}
	if n > maxYAMLTokens {
		return fmt.Errorf("%d YAML tokens, at most %d allowed", n, maxYAMLTokens)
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
