// Package yamlnode reads the YAML configuration of other tools, in which a setting may be
// absent or have several forms.
package yamlnode

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/goccy/go-yaml/ast"

	"github.com/reprosign/reprosign/internal/format/yamlguard"
)

// MaxTokens is the maximum number of YAML tokens in a file.
const MaxTokens = 8192

// Node is a YAML value: a scalar, a list or a mapping. An alias shares the Node of its
// anchor. A nil *Node represents an absent setting, as well as null or an empty list, and
// all methods accept a nil receiver.
type Node struct {
	Line    int
	Scalar  string
	List    []*Node
	Members map[string]*Node
}

// Get returns the member for the first of keys that exists, or nil. It accepts several keys
// because goreleaser has renamed some settings between versions.
func (n *Node) Get(keys ...string) *Node {
	for _, key := range keys {
		if n != nil && n.Members[key] != nil {
			return n.Members[key]
		}
	}
	return nil
}

// Text returns the scalar of the member that [Node.Get] finds, or "".
func (n *Node) Text(keys ...string) string {
	if member := n.Get(keys...); member != nil {
		return member.Scalar
	}
	return ""
}

// Keys returns the names of the members, sorted.
func (n *Node) Keys() []string {
	if n == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(n.Members))
}

// Items returns the items of a list. Like goreleaser, it treats any other value as a list
// with one item.
func (n *Node) Items() []*Node {
	switch {
	case n == nil:
		return nil
	case n.List != nil:
		return n.List
	}
	return []*Node{n}
}

// Texts returns the scalars of [Node.Items], or defaults if the setting is absent.
func (n *Node) Texts(defaults ...string) []string {
	if n == nil {
		return defaults
	}
	var all []string
	for _, item := range n.Items() {
		all = append(all, item.Scalar)
	}
	return all
}

// Parse returns the first YAML document in text, which must be a mapping. It returns a nil
// Node if the document is empty.
func Parse(text string) (*Node, error) {
	file, err := yamlguard.Parse(text, yamlguard.Limits{Tokens: MaxTokens})
	if err != nil {
		return nil, err
	}
	documents := yamlguard.Documents(file)
	if len(documents) == 0 {
		return nil, nil
	}
	n, err := anchors{}.convert(documents[0])
	if err == nil && n != nil && n.Members == nil {
		err = errors.New("expected settings of the form name: value")
	}
	return n, err
}

// anchors maps the names of the anchors seen so far to their values.
type anchors map[string]*Node

func (a anchors) convert(from ast.Node) (*Node, error) {
	if from == nil || from.Type() == ast.NullType {
		return nil, nil
	}
	n := &Node{Line: from.GetToken().Position.Line}
	switch from := from.(type) {
	case *ast.AnchorNode:
		value, err := a.convert(from.Value)
		a[from.Name.GetToken().Value] = value // registered last, so that no value can contain itself
		return value, err
	case *ast.AliasNode:
		name := from.Value.GetToken().Value
		if value, ok := a[name]; ok {
			return value, nil
		}
		return nil, fmt.Errorf("line %d: the alias %.40q has no anchor before it", n.Line, name)
	case *ast.TagNode:
		return a.convert(from.Value)
	case *ast.MappingNode:
		return n, a.addMembers(n, from.Values)
	case *ast.SequenceNode:
		for _, value := range from.Values {
			item, err := a.convert(value)
			if err != nil {
				return nil, err
			}
			if item != nil {
				n.List = append(n.List, item)
			}
		}
		if n.List == nil {
			return nil, nil // an empty list counts as absent
		}
	case *ast.LiteralNode:
		n.Scalar = from.Value.Value
	default:
		n.Scalar = from.GetToken().Value
	}
	return n, nil
}

// addMembers sets the members of n from pairs. It expands merge keys (<<), whose members
// never override those that n has itself.
func (a anchors) addMembers(n *Node, pairs []*ast.MappingValueNode) error {
	n.Members = map[string]*Node{}
	for _, pair := range pairs {
		value, err := a.convert(pair.Value)
		if err != nil {
			return err
		}
		if !pair.Key.IsMergeKey() {
			n.Members[pair.Key.GetToken().Value] = value
			continue
		}
		for _, merged := range value.Items() {
			for key, member := range merged.Members {
				if _, own := n.Members[key]; !own {
					n.Members[key] = member
				}
			}
		}
	}
	maps.DeleteFunc(n.Members, func(_ string, member *Node) bool { return member == nil })
	return nil
}
