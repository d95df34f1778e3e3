// Package yamlguard parses YAML within limits. The parser's time grows with the square of the
// depth, so a few hundred kilobytes of brackets would keep it busy for minutes.
package yamlguard

import (
	"errors"
	"fmt"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"

	"github.com/reprosign/reprosign/attest"
)

// Limits bound the nesting depth indirectly. Set either Tokens, or both Line and Brackets.
// Zero means no limit.
type Limits struct {
	Tokens   int // tokens in the text, not counting comments
	Line     int // bytes in one line
	Brackets int // opening brackets and braces in the text

	NoAliases bool // refuse aliases, which begin with *
}

// Parse checks text against limits and returns its syntax tree, in which aliases are not
// expanded. Its errors are single lines. The caller must limit the size of text.
func Parse(text string, limits Limits) (*ast.File, error) {
	for line := range strings.Lines(text) {
		if exceeds(len(line), limits.Line) {
			return nil, fmt.Errorf("a line of YAML has %d bytes, at most %d allowed", len(line), limits.Line)
		}
	}
	if n := strings.Count(text, "[") + strings.Count(text, "{"); exceeds(n, limits.Brackets) {
		return nil, fmt.Errorf("%d brackets and braces in YAML, at most %d allowed", n, limits.Brackets)
	}
	tokens := lexer.Tokenize(text)
	n := 0
	for _, t := range tokens {
		// The parser takes whatever follows a lone * for the name of the alias, even on the
		// next line, so its errors would mislead.
		if limits.NoAliases && t.Type == token.AliasType {
			return nil, fmt.Errorf("line %d: YAML takes a value that begins with * for an alias; put the value in quotes", t.Position.Line)
		}
		if t.Type != token.CommentType {
			n++
		}
	}
	if exceeds(n, limits.Tokens) {
		return nil, fmt.Errorf("%d YAML tokens, at most %d allowed", n, limits.Tokens)
	}
	file, err := parser.Parse(tokens, 0)
	if err != nil {
		return nil, syntaxError(err)
	}
	return file, nil
}

func exceeds(n, limit int) bool { return limit > 0 && n > limit }

// syntaxError reduces a parser error to one line, without the source lines that the parser
// quotes.
func syntaxError(err error) error {
	syntax, ok := errors.AsType[yaml.Error](err)
	if !ok || syntax.GetToken() == nil || syntax.GetToken().Position == nil {
		return errors.New(attest.CleanReason(err.Error()))
	}
	message := syntax.GetMessage()
	if strings.Contains(message, "'\t'") { // it would be shown as a space
		message = "a tab is not allowed here; indent with spaces"
	}
	return fmt.Errorf("line %d: %s", syntax.GetToken().Position.Line, attest.CleanReason(message))
}

// Documents returns the bodies of the documents in file that contain more than directives
// and comments.
func Documents(file *ast.File) []ast.Node {
	var bodies []ast.Node
	for _, d := range file.Docs {
		switch d.Body.(type) {
		case nil, *ast.DirectiveNode, *ast.CommentGroupNode:
		default:
			bodies = append(bodies, d.Body)
		}
	}
	return bodies
}
