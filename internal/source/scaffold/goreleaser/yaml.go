package goreleaser

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/goccy/go-yaml/ast"

	"github.com/reprosign/reprosign/internal/pure/yamlguard"
)

// MaxTokens bounds the YAML of a configuration.
const MaxTokens = 8192

// node is a value of YAML. An alias shares the node of its anchor. Nil is a setting that is absent,
// and all methods accept it.
type node struct {
	line    int
	scalar  string
	list    []*node
	members map[string]*node
}

// get returns the first of the members that exists. Versions of goreleaser have renamed some.
func (n *node) get(keys ...string) *node {
	for _, key := range keys {
		if n != nil && n.members[key] != nil {
			return n.members[key]
		}
	}
	return nil
}

func (n *node) text(keys ...string) string {
	if member := n.get(keys...); member != nil {
		return member.scalar
	}
	return ""
}

func (n *node) keys() []string {
	if n == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(n.members))
}

// items takes a single value for a list of one, as goreleaser does.
func (n *node) items() []*node {
	switch {
	case n == nil:
		return nil
	case n.list != nil:
		return n.list
	}
	return []*node{n}
}

func (n *node) texts(defaults ...string) []string {
	if n == nil {
		return defaults
	}
	var all []string
	for _, item := range n.items() {
		all = append(all, item.scalar)
	}
	return all
}

func parse(text string) (*node, error) {
	file, err := yamlguard.Parse(text, yamlguard.Limits{Tokens: MaxTokens})
	if err != nil {
		return nil, err
	}
	documents := yamlguard.Documents(file)
	if len(documents) == 0 {
		return nil, nil
	}
	n, err := anchors{}.convert(documents[0])
	if err == nil && n != nil && n.members == nil {
		err = errors.New("expected settings of the form name: value")
	}
	return n, err
}

type anchors map[string]*node

func (a anchors) convert(from ast.Node) (*node, error) {
	if from == nil || from.Type() == ast.NullType {
		return nil, nil
	}
	n := &node{line: from.GetToken().Position.Line}
	switch from := from.(type) {
	case *ast.AnchorNode:
		value, err := a.convert(from.Value)
		a[from.Name.GetToken().Value] = value // only now, so that no value contains itself
		return value, err
	case *ast.AliasNode:
		name := from.Value.GetToken().Value
		if value, ok := a[name]; ok {
			return value, nil
		}
		return nil, fmt.Errorf("line %d: the alias %.40q has no anchor before it", n.line, name)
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
				n.list = append(n.list, item)
			}
		}
		if n.list == nil {
			return nil, nil // the default applies
		}
	case *ast.LiteralNode:
		n.scalar = from.Value.Value
	default:
		n.scalar = from.GetToken().Value
	}
	return n, nil
}

func (a anchors) addMembers(n *node, pairs []*ast.MappingValueNode) error {
	n.members = map[string]*node{}
	for _, pair := range pairs {
		value, err := a.convert(pair.Value)
		if err != nil {
			return err
		}
		if !pair.Key.IsMergeKey() {
			n.members[pair.Key.GetToken().Value] = value
			continue
		}
		for _, merged := range value.items() {
			for key, member := range merged.members {
				if _, own := n.members[key]; !own {
					n.members[key] = member
				}
			}
		}
	}
	maps.DeleteFunc(n.members, func(_ string, member *node) bool { return member == nil })
	return nil
}
