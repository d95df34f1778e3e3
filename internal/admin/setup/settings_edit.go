package setup

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/format/savedtext"
)

// maxSettings is the largest size of a settings file that is edited, in bytes.
const maxSettings = 1 << 20

// settingsFile edits strings and integers in a TOML file, in memory. The rest of the text,
// including comments, stays as the operator wrote it. The first error of an edit is kept in
// err.
type settingsFile struct {
	path   string
	text   []byte
	values []setting
	err    error
}

// setting is a string or an integer in a settings file. A list has one setting for each
// element.
type setting struct {
	name, value string // the name has dots: nats.url
	start, end  int    // byte offsets of the value in the text, including its quotes
	prefix      string // the text before the last part of its key: "nats." in nats.url = "…"
	inline      bool   // it is in an inline table
}

func readSettings(path string) (*settingsFile, error) {
	text, err := userfile.ReadFile(path, maxSettings)
	if err != nil {
		return nil, err
	}
	f := &settingsFile{path: path}
	f.parse(text)
	return f, f.err
}

// parse replaces the text of f with saved, and finds the settings in it.
func (f *settingsFile) parse(saved []byte) {
	text, err := savedtext.Normalize(saved)
	if err != nil {
		f.fail(err)
		return
	}
	f.text = text
	f.values = nil
	// The parser below checks only the syntax.
	if err := toml.Unmarshal(text, &map[string]any{}); err != nil {
		if f.err == nil {
			f.err = config.ExplainTOML(f.path, text, err)
		}
		return
	}
	var p unstable.Parser
	var section []string
	for p.Reset(text); p.NextExpression(); {
		if e := p.Expression(); e.Kind == unstable.KeyValue {
			f.collect(e, section, false)
		} else {
			// e is a table header.
			section, _ = f.keyOf(e)
		}
	}
}

// keyOf returns the parts of a node's key, and the text before the last one.
func (f *settingsFile) keyOf(n *unstable.Node) (parts []string, prefix string) {
	var offsets []uint32
	for it := n.Key(); it.Next(); {
		parts = append(parts, string(it.Node().Data))
		offsets = append(offsets, it.Node().Raw.Offset)
	}
	return parts, string(f.text[offsets[0]:offsets[len(offsets)-1]])
}

// collect appends the settings of the key-value pair to f.values, including those in a list
// or an inline table. section is the name of the enclosing table.
func (f *settingsFile) collect(pair *unstable.Node, section []string, inline bool) {
	key, prefix := f.keyOf(pair)
	key = slices.Concat(section, key)
	add := func(n *unstable.Node) {
		if n.Kind == unstable.String || n.Kind == unstable.Integer {
			start := int(n.Raw.Offset)
			f.values = append(f.values, setting{strings.Join(key, "."), string(n.Data), start, start + int(n.Raw.Length), prefix, inline})
		}
	}
	value := pair.Value()
	add(value)
	for it := value.Children(); it.Next(); {
		if n := it.Node(); n.Kind == unstable.KeyValue {
			f.collect(n, key, true)
		} else {
			add(n)
		}
	}
}

func (f *settingsFile) fail(err error) {
	if f.err == nil {
		f.err = fmt.Errorf("%s: %w", f.path, err)
	}
}

// last returns the last setting whose name matches.
func (f *settingsFile) last(matches func(name string) bool) (setting, bool) {
	for _, s := range slices.Backward(f.values) {
		if matches(s.name) {
			return s, true
		}
	}
	return setting{}, false
}

func (f *settingsFile) find(name string) (setting, bool) {
	return f.last(func(other string) bool { return other == name })
}

// get returns the value of the setting name, or "" if the file does not have it.
func (f *settingsFile) get(name string) string {
	s, _ := f.find(name)
	return s.value
}

// inputPath returns the path in the setting name, resolved as the program would; see
// [config.InputPath].
func (f *settingsFile) inputPath(name string) string { return config.InputPath(f.path, f.get(name)) }

// set sets the setting name to the string value. If the setting is missing and value is
// empty, it does nothing. Otherwise it adds a missing setting to its table, which must
// already have another string or integer.
func (f *settingsFile) set(name, value string) {
	s, found := f.find(name)
	switch {
	case s.value == value:
	case found:
		f.splice(s.start, s.end, "", value)
	default:
		f.insert(name, value)
	}
}

// setNumber is like [settingsFile.set] for an integer. It writes n as a string, and then
// removes the quotes.
func (f *settingsFile) setNumber(name string, n int) {
	f.set(name, strconv.Itoa(n))
	if s, found := f.find(name); found {
		f.parse(slices.Concat(f.text[:s.start], []byte(s.value), f.text[s.end:]))
	}
}

// insert adds a setting after the last setting of its table, in the same syntax: on its own
// line, as a dotted key, or inline.
func (f *settingsFile) insert(name, value string) {
	section := name[:strings.LastIndex(name, ".")+1]
	previous, found := f.last(func(other string) bool { return other[:strings.LastIndex(other, ".")+1] == section })
	if !found {
		f.fail(fmt.Errorf("the table of setting %s is missing", name))
		return
	}
	at := previous.end
	separator := ", "
	if !previous.inline {
		rest, _, _ := bytes.Cut(f.text[at:], []byte("\n"))
		at += len(bytes.TrimSuffix(rest, []byte("\r")))
		separator = "\n"
	}
	f.splice(at, at, separator+previous.prefix+strings.TrimPrefix(name, section)+" = ", value)
}

// addToList appends value to the list name, unless the list already has it. The list must
// not be empty.
func (f *settingsFile) addToList(name, value string) {
	last, found := f.find(name)
	switch {
	case !found:
		f.fail(fmt.Errorf("setting %s is missing or empty", name))
	case !slices.ContainsFunc(f.values, func(s setting) bool { return s.name == name && s.value == value }):
		f.splice(last.end, last.end, ", ", value)
	}
}

// removeFromList removes a string from a list, with the comma after it.
func (f *settingsFile) removeFromList(name, value string) {
	for _, s := range slices.Backward(f.values) {
		if s.name == name && s.value == value {
			rest := f.text[s.end:]
			if before, after, found := bytes.Cut(rest, []byte(",")); found && len(bytes.TrimSpace(before)) == 0 {
				rest = after
			}
			f.parse(slices.Concat(f.text[:s.start], bytes.TrimLeft(rest, " ")))
		}
	}
}

// splice replaces the bytes from start to end with syntax, followed by value as a quoted
// TOML string, and parses the text again.
func (f *settingsFile) splice(start, end int, syntax, value string) {
	if !utf8.ValidString(value) { // the encoder would write another string
		f.fail(fmt.Errorf("%q is not UTF-8, which TOML requires", value))
		return
	}
	line, err := toml.Marshal(map[string]any{"v": value})
	if err != nil {
		f.fail(err)
		return
	}
	_, quoted, _ := bytes.Cut(bytes.TrimSpace(line), []byte(" = "))
	f.parse(slices.Concat(f.text[:start], []byte(syntax), quoted, f.text[end:]))
}

// fileContent is a path with the data to write to it. Its mode applies only if the file
// does not exist yet.
type fileContent = durable.File

func (f *settingsFile) content() fileContent {
	return fileContent{Path: f.path, Data: f.text, Mode: public}
}

// rewrite writes files in order, skipping those that already have the right content, and
// returns the paths that it wrote. An existing file keeps its mode and owner, and a symlink
// to it is preserved.
func rewrite(files ...fileContent) (changed []string, err error) {
	for _, f := range files {
		if old, err := os.ReadFile(f.Path); err == nil && bytes.Equal(old, f.Data) {
			continue
		}
		f.Preserve = true
		f.IgnoreUmask = true
		if err := f.Write(); err != nil {
			return changed, fmt.Errorf("writing %s: %w", f.Path, err)
		}
		changed = append(changed, f.Path)
	}
	return changed, nil
}

// Rewrite replaces the content of a file atomically. An existing file keeps its mode and
// owner, and a symlink to it is preserved.
func Rewrite(f durable.File) error {
	_, err := rewrite(f)
	return err
}
