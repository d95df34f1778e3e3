package policydiff

import (
	"cmp"
	"fmt"
	"iter"
	"reflect"
	"regexp"
	"strings"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// member is a field of one of the policy's structs. Policies are compared by reflection,
// member by member, and the results use the names that admins know from the policy's YAML
// form.
type member struct {
	reflect.StructField

	id string // such as Suite.Threshold
}

func membersOf(structType reflect.Type) iter.Seq[member] {
	return func(yield func(member) bool) {
		for f := range structType.Fields() {
			if f.IsExported() && !yield(member{f, structType.Name() + "." + f.Name}) {
				return
			}
		}
	}
}

func (m member) of(structValue reflect.Value) reflect.Value { return structValue.FieldByIndex(m.Index) }

// capital matches where a camelCase name gets an underscore in YAML.
var capital = regexp.MustCompile(`\B[A-Z]`)

// name returns the member's name in YAML.
func (m member) name() string {
	name, _, _ := strings.Cut(m.Tag.Get("json"), ",")
	return strings.ToLower(capital.ReplaceAllString(cmp.Or(name, m.Name), "_$0"))
}

// item returns the word for one element of a member that is a list, such as "index" for
// Indexes.
func (m member) item() string {
	switch m.Name {
	case "Approvals":
		return "approval of"
	case "Indexes":
		return "index"
	case "Stolen":
		return "stolen key"
	case "Tags":
		return "tag rule"
	}
	return strings.TrimSuffix(m.name(), "s")
}

// hasItems reports whether the member is a list of structs.
func (m member) hasItems() bool {
	return m.Type.Kind() == reflect.Slice && m.Type.Elem().Kind() == reflect.Struct
}

// isOmitted reports whether a policy leaves the member out if it has this value.
func (m member) isOmitted(v reflect.Value) bool {
	return v.IsZero() && strings.HasSuffix(m.Tag.Get("json"), ",omitzero")
}

// defaults describes the value that applies when a member is absent, for the members where
// "none" would mislead.
var defaults = map[string]string{
	"ApprovalRule.Approvers": "all admins",
	"ApprovalRule.Threshold": "the admins' threshold",
	"Suite.Recipes":          "any",
	"Suite.KeepPackages":     fmt.Sprintf("the default of %v", policy.Seconds(policy.DefaultKeepPackages/time.Second)),
	"Suite.MaxCheckpointAge": fmt.Sprintf("the default of %v", policy.Seconds(policy.DefaultMaxCheckpointAge/time.Second)),
}

// show formats v, a value of the member, for display. For an absent value it describes the
// default.
func (m member) show(v reflect.Value) string {
	// An empty list counts as absent. An omitted bool does not, and is shown as false.
	if m.isOmitted(v) && v.Kind() != reflect.Bool || v.Kind() == reflect.Slice && v.Len() == 0 {
		return cmp.Or(defaults[m.id], "none")
	}
	return text(v)
}

// isGroup reports whether values of type t are compared member by member. That holds for
// structs without a String method.
func isGroup(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && !t.Implements(reflect.TypeFor[fmt.Stringer]())
}

// text formats v for display. Changes are detected by comparing the results, so different
// values must give different texts.
func text(v reflect.Value) string {
	switch key := v.Interface().(type) {
	case attest.VerifierKey:
		return fmt.Sprintf("%s (checksum %s)", key.Name(), KeyChecksum(key.String()))
	case policy.TagKey:
		if key.OpenPGP != nil { // a renewed key keeps its fingerprint and user ids
			return fmt.Sprintf("%v, %d bytes with checksum %s", key, len(key.OpenPGP), KeyChecksum(string(key.OpenPGP)))
		}
	}
	switch v.Kind() {
	case reflect.Slice:
		return strings.Join(names(v), ", ")
	case reflect.Pointer, reflect.Map, reflect.Interface: // fmt would print addresses
		if data, err := json.Marshal(v.Interface(), json.Deterministic(true)); err == nil {
			return string(data)
		}
	default:
	}
	return fmt.Sprint(v.Interface())
}
