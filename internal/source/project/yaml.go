package project

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/goccy/go-yaml/ast"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/yamlguard"
)

// maxTokens limits the number of YAML tokens in a build file (.reprosign.yaml).
const maxTokens = 4096

// parseYAML returns the one document in a text, or nil if there are only comments.
func parseYAML(text string) (ast.Node, error) {
	if !utf8.ValidString(text) {
		return nil, errors.New("it is not UTF-8 text; save it as UTF-8")
	}
	file, err := yamlguard.Parse(text, yamlguard.Limits{Tokens: maxTokens})
	if err != nil {
		return nil, err
	}
	documents := yamlguard.Documents(file)
	switch len(documents) {
	case 0:
		return nil, nil
	case 1:
		return documents[0], nil
	}
	return nil, errorAt(documents[1], "a second YAML document begins; remove the line ---")
}

// lineError is an error that names its line.
type lineError struct {
	line int
	err  error
}

func (e *lineError) Error() string { return fmt.Sprintf("line %d: %v", e.line, e.err) }
func (e *lineError) Unwrap() error { return e.err }

func errorAt(n ast.Node, format string, args ...any) error {
	return &lineError{n.GetToken().Position.Line, fmt.Errorf(format, args...)}
}

// reader validates and stores one YAML value. The readers accept only literal values: no
// anchors, aliases, tags or merge keys.
type reader func(ast.Node) error

// read calls r for n. It adds name and the line of n to an error that has no line yet.
func (r reader) read(name string, n ast.Node) error {
	err := r(n)
	if _, hasLine := errors.AsType[*lineError](err); hasLine || err == nil {
		return err
	}
	return errorAt(n, "%s: %w", name, err)
}

// members returns a reader for a mapping, which rejects keys that are not in known.
func members(known map[string]reader) reader {
	return func(n ast.Node) error {
		expected := words.Or(slices.Sorted(maps.Keys(known)))
		mapping, ok := n.(*ast.MappingNode)
		if !ok {
			return unexpected(n, "settings such as "+expected)
		}
		for _, pair := range mapping.Values {
			key, ok := pair.Key.(*ast.StringNode)
			if !ok || known[key.Value] == nil {
				return errorAt(pair.Key, "unknown setting %.40q; expected %s", pair.Key.GetToken().Value, expected)
			}
			if err := known[key.Value].read(key.Value, pair.Value); err != nil {
				return err
			}
		}
		return nil
	}
}

// list returns a reader for a sequence of at most limit items. It also accepts a single
// item without brackets.
func list(name string, limit int, item reader) reader {
	return func(n ast.Node) error {
		sequence, ok := n.(*ast.SequenceNode)
		if !ok {
			return item(n)
		}
		if len(sequence.Values) > limit {
			return fmt.Errorf("%d entries, at most %d allowed", len(sequence.Values), limit)
		}
		for _, value := range sequence.Values {
			if err := item.read(name, value); err != nil {
				return err
			}
		}
		return nil
	}
}

// scalar returns a reader that passes a nonempty scalar to use. It keeps the text as it was
// typed, even if it looks like a number, as a digest can.
func scalar(use func(string) error) reader {
	return func(n ast.Node) error {
		var s string
		switch n := n.(type) {
		case *ast.StringNode:
			s = n.Value
		case *ast.LiteralNode:
			s = n.Value.Value
		case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode:
			s = n.GetToken().Value
		default:
			return unexpected(n, "text")
		}
		if strings.TrimSpace(s) == "" {
			return errors.New("it is empty")
		}
		return use(s)
	}
}

// text returns a reader that stores a scalar in to and validates it with check.
func text(to *string, check func(string) error) reader {
	return scalar(func(s string) error {
		*to = s
		return check(s)
	})
}

// texts is like [text] for a list of scalars.
func texts(name string, to *[]string, check func(string) error) reader {
	return list(name, MaxEntries, scalar(func(s string) error {
		*to = append(*to, s)
		return check(s)
	}))
}

// boolean returns a reader that stores true or false in *to, which stays nil if the setting
// is absent.
func boolean(to **bool) reader {
	return func(n ast.Node) error {
		b, ok := n.(*ast.BoolNode)
		if !ok {
			return unexpected(n, "true or false")
		}
		*to = &b.Value
		return nil
	}
}

func unexpected(n ast.Node, expected string) error {
	switch n.(type) {
	case *ast.NullNode:
		return fmt.Errorf("it has no value; expected %s", expected)
	case *ast.AliasNode, *ast.AnchorNode, *ast.TagNode:
		return errors.New("YAML aliases, anchors and tags are not supported; put text that begins with *, & or ! in quotes")
	}
	return fmt.Errorf("expected %s", expected)
}
