package policy

import (
	"bytes"
	"fmt"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/goccy/go-yaml/ast"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/savedtext"
	"github.com/reprosign/reprosign/internal/format/yamlguard"
)

// Bounds that keep the YAML parser's recursion shallow.
const (
	maxYAMLLine = 4096 // bytes in a line
	maxYAMLFlow = 4096 // opening brackets and braces
)

// yamlToJSON converts a single YAML document to JSON, and returns the YAML node of each
// JSON value for use in errors.
//
// It accepts only mappings, sequences, strings, decimal integers and booleans. Anchors,
// tags, merge keys, null, block scalars and multiple documents are errors. Admins review
// the YAML before they sign it, so it must not be able to mean more than it shows.
func yamlToJSON(data []byte) ([]byte, nodesByPointer, error) {
	data = savedtext.Decode(data)
	if len(data) > MaxPolicy {
		return nil, nil, malformed("%d bytes of YAML, at most %d allowed", len(data), MaxPolicy)
	}
	file, err := yamlguard.Parse(string(data), yamlguard.Limits{Line: maxYAMLLine, Brackets: maxYAMLFlow, NoAliases: true})
	if err != nil {
		return nil, nil, malformed("%v", err)
	}
	if len(file.Docs) == 1 && file.Docs[0].Body == nil {
		return nil, nil, malformed("there is nothing in it but comments and blank lines")
	}
	if len(file.Docs) != 1 {
		return nil, nil, malformed("%d YAML documents, expected one", len(file.Docs))
	}
	var out bytes.Buffer
	w := jsonWriter{jsontext.NewEncoder(&out), nodesByPointer{}}
	if err := w.writeValue(file.Docs[0].Body); err != nil {
		return nil, nil, err
	}
	return out.Bytes(), w.nodes, nil
}

// jsonWriter encodes YAML nodes as JSON.
type jsonWriter struct {
	*jsontext.Encoder

	nodes nodesByPointer
}

// writeValue writes node, and records it under its JSON pointer.
func (w jsonWriter) writeValue(node ast.Node) error {
	err := w.writeNode(node)
	w.nodes[w.StackPointer()] = node
	return err
}

func (w jsonWriter) writeNode(node ast.Node) error {
	var err error
	switch n := node.(type) {
	case *ast.MappingNode:
		return w.writeMapping(n.Values)
	case *ast.MappingValueNode:
		return w.writeMapping([]*ast.MappingValueNode{n})
	case *ast.SequenceNode:
		return w.writeSequence(n.Values)
	case *ast.StringNode:
		err = w.WriteToken(jsontext.String(n.Value))
	case *ast.BoolNode:
		err = w.WriteToken(jsontext.Bool(n.Value))
	case *ast.IntegerNode:
		// Pass the original text through, so that forms that are not JSON numbers, such as
		// 0x10 or 010, are rejected.
		err = w.WriteValue(jsontext.Value(n.GetToken().Value))
	default:
		return malformed("YAML %v at %s: only mappings, sequences, strings, integers and booleans are allowed; put words that look like something else in quotes", node.Type(), position(node))
	}
	if err != nil {
		return fmt.Errorf("%w: YAML at %s: %w", attest.ErrMalformed, position(node), err)
	}
	return nil
}

func (w jsonWriter) writeMapping(pairs []*ast.MappingValueNode) error {
	if err := w.WriteToken(jsontext.BeginObject); err != nil {
		return err
	}
	for _, pair := range pairs {
		key, ok := pair.Key.(*ast.StringNode)
		if !ok {
			return malformed("YAML at %s: key %s is not a plain word", position(pair.Key), clip(pair.Key.String()))
		}
		if err := w.WriteToken(jsontext.String(key.Value)); err != nil {
			return fmt.Errorf("%w: YAML at %s: %w", attest.ErrMalformed, position(key), err)
		}
		if err := w.writeValue(pair.Value); err != nil {
			return err
		}
	}
	return w.WriteToken(jsontext.EndObject)
}

func (w jsonWriter) writeSequence(values []ast.Node) error {
	if err := w.WriteToken(jsontext.BeginArray); err != nil {
		return err
	}
	for _, value := range values {
		if err := w.writeValue(value); err != nil {
			return err
		}
	}
	return w.WriteToken(jsontext.EndArray)
}

func position(node ast.Node) string {
	if node == nil || node.GetToken() == nil || node.GetToken().Position == nil {
		return "an unknown place"
	}
	at := node.GetToken().Position
	return fmt.Sprintf("line %d, column %d", at.Line, at.Column)
}
