package lockfile

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"
)

// Limits of a lock file in TOML.
const (
	maxTOMLMarks = 1 << 20 // commas, dots, equals signs and opening brackets, for each of which the parser may keep a node
	maxTOMLKey   = 512     // bytes of a dotted key within one [table]
)

// table is the TOML document, or an element of an array of tables. It is built from
// go-toml's parser. That library's decoder is not used, because it reports no line numbers
// and takes quadratic time in the number of keys.
type table struct {
	place Place
	// values holds scalars, and arrays holds arrays of tables. Nested plain tables are
	// flattened into dotted keys. Arrays of scalars are left out.
	values map[string]string
	arrays map[string][]*table
}

func newTable(at Place) *table { return &table{at, map[string]string{}, map[string][]*table{}} }

// appendTo adds an element to an array of tables.
func (t *table) appendTo(key string, at Place) *table {
	element := newTable(at)
	t.arrays[key] = append(t.arrays[key], element)
	return element
}

// parseTOML parses a lock file in TOML, such as Cargo.lock, and returns its top-level
// table.
func (t *text) parseTOML() (*table, error) {
	marks := 0
	for _, mark := range []byte(",.=[{") {
		marks += bytes.Count(t.data, []byte{mark})
	}
	if marks > maxTOMLMarks {
		return nil, fmt.Errorf("%s: more than %d commas, dots, equals signs and brackets; %s", t.name, maxTOMLMarks, adviceLockLess)
	}
	top := newTable(t.at(0))
	current := cursor{table: top}
	var p unstable.Parser
	for p.Reset(t.data); p.NextExpression(); {
		var err error
		if e := p.Expression(); e.Kind == unstable.KeyValue {
			err = t.storePair(current, e)
		} else {
			// A table header is a path from the top, and selects the table for the pairs
			// that follow it.
			current, err = t.follow(cursor{table: top}, e)
			if e.Kind == unstable.ArrayTable {
				current = cursor{table: current.table.appendTo(current.key, current.place)}
			}
		}
		if err != nil {
			return nil, err
		}
	}
	if syntax, ok := errors.AsType[*unstable.ParserError](p.Error()); ok {
		// Highlight is a subslice of the data, so the capacities differ by its offset. A
		// nil Highlight means the end of the data.
		offset := cap(t.data) - cap(syntax.Highlight)
		return nil, t.at(offset).refuse("invalid TOML: %s; %s", quote(syntax.Message), adviceLockAgain)
	}
	return top, p.Error()
}

// cursor is a dotted key in a table, with its place in the file.
type cursor struct {
	table *table
	key   string
	place Place
}

// follow advances c by the key of n, a table header or a key-value pair. As in TOML, a key
// that passes through an array of tables refers to its last element.
func (t *text) follow(c cursor, n *unstable.Node) (cursor, error) {
	for parts := n.Key(); parts.Next(); {
		if array := c.table.arrays[c.key]; array != nil {
			c = cursor{table: array[len(array)-1]}
		}
		c.place = t.at(int(parts.Node().Raw.Offset))
		c.key = strings.TrimPrefix(c.key+"."+string(parts.Node().Data), ".")
		if len(c.key) > maxTOMLKey {
			return c, c.place.refuse("a key has more than %d bytes; %s", maxTOMLKey, adviceLockAgain)
		}
	}
	return c, nil
}

// storePair stores a key-value pair below c.
func (t *text) storePair(c cursor, pair *unstable.Node) error {
	c, err := t.follow(c, pair)
	if err != nil {
		return err
	}
	switch value := pair.Value(); value.Kind {
	case unstable.InlineTable:
		return t.storeInline(c, value)
	case unstable.Array:
		for items := value.Children(); err == nil && items.Next(); {
			if item := items.Node(); item.Kind == unstable.InlineTable {
				err = t.storeInline(cursor{table: c.table.appendTo(c.key, t.at(int(item.Raw.Offset)))}, item)
			}
		}
		return err
	default:
		if _, twice := c.table.values[c.key]; twice {
			return c.place.refuse("%s is given twice; %s", quote(c.key), adviceLockAgain)
		}
		c.table.values[c.key] = string(value.Data)
		return nil
	}
}

func (t *text) storeInline(c cursor, inline *unstable.Node) error {
	for pairs := inline.Children(); pairs.Next(); {
		if err := t.storePair(c, pairs.Node()); err != nil {
			return err
		}
	}
	return nil
}
