package policy

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/savedtext"
	"github.com/reprosign/reprosign/internal/format/yamlguard"
)

// document is the YAML form of a policy, which admins edit. The YAML is first converted to
// JSON, so that it is decoded as strictly as all other input: unknown or duplicate keys,
// null, and 1.5 or "2" for an integer are errors.
type document struct {
	Serial       uint64               `json:"serial"`
	Previous     attest.Digest        `json:"previous,omitzero"`
	Issued       attest.Time          `json:"issued"`
	Expires      attest.Time          `json:"expires"`
	Insecure     bool                 `json:"insecure,omitzero"`
	Admins       Admins               `json:"admins"`
	Approvers    []attest.VerifierKey `json:"approvers,omitzero"`
	Log          Log                  `json:"log"`
	Witnesses    Witnesses            `json:"witnesses,omitzero"`
	Interval     duration             `json:"checkpoint_interval,omitzero"`
	Coordinators []Party              `json:"coordinators"`
	Signers      []Party              `json:"signers"`
	LinkKey      attest.VerifierKey   `json:"link_key,omitzero"`
	Publishers   []Publisher          `json:"publishers"`
	Rebuilders   []rebuilderDocument  `json:"rebuilders"`
	Monitors     []Monitor            `json:"monitors,omitzero"`
	Stolen       []stolenDocument     `json:"stolen,omitzero"`
	Archives     []archiveDocument    `json:"archives,omitzero"`
	SLSA         bool                 `json:"slsa_properties,omitzero"`
	Suites       []suiteDocument      `json:"suites"`
}

type rebuilderDocument struct {
	Operator      string             `json:"operator"`
	Key           attest.VerifierKey `json:"key"`
	NATS          string             `json:"nats"`
	Architectures []string           `json:"architectures"`
	ValidFrom     attest.Time        `json:"valid_from"`
	ValidUntil    attest.Time        `json:"valid_until"`
}

// archiveDocument is an [Archive] with the member names of the YAML form.
type archiveDocument struct {
	Buildinfo    string      `json:"buildinfo,omitzero"`
	BuiltIn      []string    `json:"built_in,omitzero"`
	Components   []string    `json:"components,omitzero"`
	Format       IndexFormat `json:"format"`
	Keys         []string    `json:"keys"`
	Name         string      `json:"name"`
	Release      string      `json:"release"`
	SnapshotKeys []string    `json:"snapshot_keys,omitzero"`
	Snapshots    string      `json:"snapshots,omitzero"`
	URLs         []string    `json:"urls"`
	With         []string    `json:"with,omitzero"`
}

type stolenDocument struct {
	Key   attest.VerifierKey `json:"key"`
	Since *int64             `json:"since"` // required, because a default of 0 would void all that the key ever signed
}

type suiteDocument struct {
	Name             string             `json:"name"`
	Mode             Mode               `json:"mode"`
	Threshold        int                `json:"threshold"`
	Rebuilders       []string           `json:"rebuilders"`
	ConfirmedBuilds  bool               `json:"confirmed_builds,omitzero"`
	MaxDissent       int                `json:"max_dissent"`
	Settle           *duration          `json:"settle"` // required, because there is no safe default
	SettleFromQuorum bool               `json:"settle_from_quorum,omitzero"`
	Deadline         duration           `json:"deadline"`
	Retries          int                `json:"retries"`
	MaxCheckpointAge *duration          `json:"max_checkpoint_age,omitzero"`
	MinIsolation     attest.Isolation   `json:"min_isolation"`
	Backends         []string           `json:"backends"`
	Recipes          []attest.Digest    `json:"recipes,omitzero"`
	Kinds            []string           `json:"kinds"`
	Certificates     []Certificate      `json:"certificates"`
	SecureBoot       []string           `json:"secure_boot,omitzero"`
	RPMHeaders       bool               `json:"rpm_headers,omitzero"`
	Indexes          []indexDocument    `json:"indexes,omitzero"`
	Approvals        []approvalDocument `json:"approvals,omitzero"`
	Archives         []string           `json:"archives,omitzero"`
	KeepPackages     duration           `json:"keep_packages,omitzero"`
	Images           []string           `json:"images,omitzero"`
	SignedTagsOnly   bool               `json:"signed_tags_only,omitzero"`
	Tags             []tagDocument      `json:"tags,omitzero"`
}

// suite converts d to a [Suite]. It rejects a missing settle time, and an explicit zero for
// an approval's threshold or for max_checkpoint_age, because [Policy.Check] cannot detect
// these after the conversion.
func (d *suiteDocument) suite() (Suite, error) {
	if d.Settle == nil {
		return Suite{}, malformed("settle is missing: how long to wait for the other operators once enough agree, 0s for no wait")
	}
	suite := Suite{
		Archives: d.Archives, Backends: d.Backends, Certificates: d.Certificates, Deadline: Seconds(d.Deadline),
		Images: d.Images, KeepPackages: Seconds(d.KeepPackages), Kinds: d.Kinds, RPMHeaders: d.RPMHeaders, SecureBoot: d.SecureBoot,
		SignedTagsOnly: d.SignedTagsOnly, SettleFromQuorum: d.SettleFromQuorum, ConfirmedBuilds: d.ConfirmedBuilds,
		MaxDissent: d.MaxDissent, MinIsolation: d.MinIsolation, Mode: d.Mode, Name: d.Name, Rebuilders: d.Rebuilders,
		Recipes: d.Recipes, Retries: d.Retries, Settle: Seconds(*d.Settle), Threshold: d.Threshold,
	}
	for _, x := range d.Indexes {
		suite.Indexes = append(suite.Indexes, x.index())
	}
	if d.Approvals != nil { // keep an empty list non-nil, so that Check rejects it
		suite.Approvals = make([]ApprovalRule, len(d.Approvals))
	}
	for i, a := range d.Approvals {
		suite.Approvals[i] = ApprovalRule{Approvers: a.Approvers, Kind: a.Kind}
		if a.Threshold == nil {
			continue
		}
		suite.Approvals[i].Threshold = *a.Threshold
		if *a.Threshold == 0 {
			return Suite{}, malformed("approvals: threshold 0; leave it out for the threshold of the admins")
		}
	}
	for _, t := range d.Tags {
		rule, err := t.rule()
		if err != nil {
			return Suite{}, err
		}
		suite.Tags = append(suite.Tags, rule)
	}
	if age := d.MaxCheckpointAge; age != nil {
		suite.MaxCheckpointAge = Seconds(*age)
		if *age == 0 {
			return Suite{}, malformed("max_checkpoint_age 0s; leave it out for %v", Seconds(DefaultMaxCheckpointAge/time.Second))
		}
	}
	return suite, nil
}

type approvalDocument struct {
	Kind      attest.ApprovedKind `json:"kind"`
	Approvers []string            `json:"approvers,omitzero"`
	Threshold *int                `json:"threshold,omitzero"`
}

func approvalDocumentOf(rule ApprovalRule) approvalDocument {
	d := approvalDocument{Kind: rule.Kind, Approvers: rule.Approvers}
	if rule.Threshold != 0 {
		d.Threshold = &rule.Threshold
	}
	return d
}

type indexDocument struct {
	Name         string           `json:"name"`
	Format       IndexFormat      `json:"format"`
	PublishedAs  string           `json:"published_as,omitzero"`
	Architecture string           `json:"architecture,omitzero"`
	Rule         attest.IndexRule `json:"rule"`
	Relations    bool             `json:"relations,omitzero"`
	KeepExempted bool             `json:"keep_exempted,omitzero"`
	Publishers   []string         `json:"publishers"`
	Also         []string         `json:"also,omitzero"`
	Validity     duration         `json:"validity,omitzero"`
	Unchecked    []string         `json:"unchecked,omitzero"`
	ExemptNames  bool             `json:"exempt_names,omitzero"`
}

func (d indexDocument) index() Index {
	return Index{
		ExemptNames: d.ExemptNames,
		Also:        d.Also, Architecture: d.Architecture, Format: d.Format, Name: d.Name, PublishedAs: d.PublishedAs,
		Publishers: d.Publishers, Relations: d.Relations, Rule: d.Rule, Unchecked: d.Unchecked, Validity: Seconds(d.Validity),
		KeepExempted: d.KeepExempted,
	}
}

func indexDocumentOf(x Index) indexDocument {
	return indexDocument{
		ExemptNames: x.ExemptNames,
		Name:        x.Name, Format: x.Format, PublishedAs: x.PublishedAs, Architecture: x.Architecture,
		Rule: x.Rule, Relations: x.Relations, Publishers: x.Publishers, Also: x.Also, Validity: duration(x.Validity), Unchecked: x.Unchecked,
		KeepExempted: x.KeepExempted,
	}
}

// ParseDuration parses a duration such as 90s, 2d, 1w or 1d12h. After an optional minus
// sign, the text may have a whole number of weeks and a whole number of days, in this
// order. Any rest is parsed with [time.ParseDuration], and must not be negative. A day is
// 24 hours. It is an error if the sum does not fit into a [time.Duration].
func ParseDuration(text string) (time.Duration, error) {
	const day = 24 * time.Hour
	rest, negative := strings.CutPrefix(text, "-")
	var days int64
	for _, unit := range []struct {
		name string
		days int64
	}{{"w", 7}, {"d", 1}} {
		number, after, ok := strings.Cut(rest, unit.name)
		n, err := strconv.ParseUint(number, 10, 16)
		// The text lacks this unit, or no valid count precedes it. In the latter case
		// time.ParseDuration rejects the unit below.
		if !ok || err != nil {
			continue
		}
		days += int64(n) * unit.days
		rest = after
		if rest == "" {
			rest = "0s"
		}
	}
	more, err := time.ParseDuration(rest)
	if err != nil || more < 0 {
		return 0, fmt.Errorf("duration %q is not written like 90s, 1h30m or 2d", clip(text))
	}
	if days > int64((math.MaxInt64-more)/day) {
		return 0, fmt.Errorf("duration %q is longer than the limit of 292 years", clip(text))
	}
	sum := time.Duration(days)*day + more
	if negative {
		sum = -sum
	}
	return sum, nil
}

// duration is a whole number of seconds, written in the syntax of [ParseDuration].
type duration Seconds

func (d duration) MarshalText() ([]byte, error) { return []byte(Seconds(d).String()), nil }

func (d *duration) UnmarshalText(text []byte) error {
	parsed, err := ParseDuration(string(text))
	if err != nil || parsed%time.Second != 0 {
		return malformed("duration %q is not in whole seconds, such as 90s, 1h30m or 2d", clip(string(text)))
	}
	*d = duration(parsed / time.Second)
	return nil
}

// ParseYAML parses and validates the YAML form of a policy (docs/reference/policy.md). The
// result is not signed.
func ParseYAML(data []byte) (Policy, error) {
	value, lines, err := yamlToJSON(data)
	if err != nil {
		return Policy{}, fmt.Errorf("reading policy: %w", err)
	}
	var d document
	if err := json.Unmarshal(value, &d, json.RejectUnknownMembers(true), lenientTimes); err != nil {
		return Policy{}, fmt.Errorf("reading policy: %w", lines.explain(err))
	}
	p := Policy{
		Admins: d.Admins, Approvers: d.Approvers, Coordinators: d.Coordinators, Expires: d.Expires, Insecure: d.Insecure, Issued: d.Issued,
		Log: d.Log, Previous: d.Previous, Publishers: d.Publishers, Serial: d.Serial, Signers: d.Signers,
		LinkKey: d.LinkKey, Monitors: d.Monitors, SLSAProperties: d.SLSA, Witnesses: d.Witnesses, CheckpointInterval: Seconds(d.Interval),
	}
	for _, r := range d.Rebuilders {
		p.Rebuilders = append(p.Rebuilders, Rebuilder{
			Architectures: r.Architectures, Key: r.Key, NATS: r.NATS, Operator: r.Operator,
			ValidFrom: r.ValidFrom, ValidUntil: r.ValidUntil,
		})
	}
	if d.Archives != nil { // keep an empty list non-nil, so that Check rejects it
		p.Archives = make([]Archive, len(d.Archives))
	}
	for i, a := range d.Archives {
		p.Archives[i] = Archive(a)
	}
	for _, s := range d.Stolen {
		if s.Since == nil {
			return Policy{}, fmt.Errorf("reading policy: stolen key %q: %w", clip(s.Key.Name()),
				malformed("since is missing: the first entry of the log at which the thief may have had the key, 0 if that is unknown"))
		}
		p.Stolen = append(p.Stolen, Stolen{Key: s.Key, Since: *s.Since})
	}
	for _, s := range d.Suites {
		suite, err := s.suite()
		if err != nil {
			return Policy{}, fmt.Errorf("reading policy: suite %q: %w", clip(s.Name), err)
		}
		p.Suites = append(p.Suites, suite)
	}
	if err := p.Check(); err != nil {
		return Policy{}, fmt.Errorf("reading %w", err)
	}
	return p, nil
}

// YAML returns the YAML form of the policy. If the policy is valid, [ParseYAML] reads it
// back.
func (p Policy) YAML() ([]byte, error) {
	d := document{
		Serial: p.Serial, Previous: p.Previous, Issued: p.Issued, Expires: p.Expires, Insecure: p.Insecure,
		Admins: p.Admins, Approvers: p.Approvers, Log: p.Log, Witnesses: p.Witnesses, Coordinators: p.Coordinators, Signers: p.Signers, Publishers: p.Publishers,
		LinkKey: p.LinkKey, Monitors: p.Monitors, SLSA: p.SLSAProperties, Interval: duration(p.CheckpointInterval),
	}
	for _, r := range p.Rebuilders {
		d.Rebuilders = append(d.Rebuilders, rebuilderDocument{
			Operator: r.Operator, Key: r.Key, NATS: r.NATS, Architectures: r.Architectures,
			ValidFrom: r.ValidFrom, ValidUntil: r.ValidUntil,
		})
	}
	for _, a := range p.Archives {
		d.Archives = append(d.Archives, archiveDocument(a))
	}
	for _, s := range p.Stolen {
		d.Stolen = append(d.Stolen, stolenDocument{Key: s.Key, Since: &s.Since})
	}
	for _, s := range p.Suites {
		settle, age := duration(s.Settle), duration(s.MaxCheckpointAge)
		suite := suiteDocument{
			Name: s.Name, Mode: s.Mode, Threshold: s.Threshold, Rebuilders: s.Rebuilders, MaxDissent: s.MaxDissent,
			Settle: &settle, Deadline: duration(s.Deadline), Retries: s.Retries, MinIsolation: s.MinIsolation,
			Backends: s.Backends, Recipes: s.Recipes, Kinds: s.Kinds, Certificates: s.Certificates,
			Archives: s.Archives, KeepPackages: duration(s.KeepPackages), Images: s.Images, RPMHeaders: s.RPMHeaders, SecureBoot: s.SecureBoot,
			SignedTagsOnly: s.SignedTagsOnly, SettleFromQuorum: s.SettleFromQuorum, ConfirmedBuilds: s.ConfirmedBuilds,
		}
		if age != 0 {
			suite.MaxCheckpointAge = &age
		}
		for _, x := range s.Indexes {
			suite.Indexes = append(suite.Indexes, indexDocumentOf(x))
		}
		for _, rule := range s.Approvals {
			suite.Approvals = append(suite.Approvals, approvalDocumentOf(rule))
		}
		for _, rule := range s.Tags {
			suite.Tags = append(suite.Tags, tagDocumentOf(rule))
		}
		d.Suites = append(d.Suites, suite)
	}
	data, err := json.Marshal(d)
	if err != nil {
		return nil, fmt.Errorf("writing policy: %w", err)
	}
	out, err := yaml.JSONToYAML(data)
	if err != nil {
		return nil, fmt.Errorf("writing policy: %w", err)
	}
	return out, nil
}

// keyBytesPerLine is how many bytes of an OpenPGP key one line of YAML holds: 76 characters of base64.
const keyBytesPerLine = 57

// tagDocument is the YAML form of a [TagRule], which lists the keys that may sign a
// source's Git tags.
type tagDocument struct {
	Source string           `json:"source"`
	Keys   []tagKeyDocument `json:"keys"`
}

// tagKeyDocument is the YAML form of a [TagKey], a key that may sign Git tags. Fingerprint
// is optional and is not part of the signed policy. Admins rely on it to recognize the key,
// so if present it must match the key.
type tagKeyDocument struct {
	Fingerprint string   `json:"fingerprint,omitzero"`
	SSH         string   `json:"ssh,omitzero"`
	OpenPGP     []string `json:"openpgp,omitzero"` // lines of base64
}

func (d tagDocument) rule() (TagRule, error) {
	rule := TagRule{Source: d.Source}
	for i, keyDocument := range d.Keys {
		key, err := keyDocument.key()
		if err != nil {
			return TagRule{}, fmt.Errorf("tag rule %q: key %d: %w", clip(d.Source), i+1, err)
		}
		rule.Keys = append(rule.Keys, key)
	}
	return rule, nil
}

func (d tagKeyDocument) key() (TagKey, error) {
	key := TagKey{SSH: d.SSH}
	if d.OpenPGP != nil {
		var err error
		key.OpenPGP, err = base64.StdEncoding.DecodeString(strings.Join(d.OpenPGP, ""))
		if err != nil {
			return TagKey{}, malformed("openpgp is not base64; add the key with reprosign policy edit --tag-key")
		}
	}
	if err := key.check(); err != nil {
		return TagKey{}, err
	}
	if d.Fingerprint != "" && d.Fingerprint != key.Fingerprint() {
		return TagKey{}, malformed("fingerprint %q does not belong to this %v", clip(d.Fingerprint), key)
	}
	return key, nil
}

func tagDocumentOf(rule TagRule) tagDocument {
	d := tagDocument{Source: rule.Source}
	for _, key := range rule.Keys {
		keyDocument := tagKeyDocument{Fingerprint: key.Fingerprint(), SSH: key.SSH}
		for line := range slices.Chunk(key.OpenPGP, keyBytesPerLine) {
			keyDocument.OpenPGP = append(keyDocument.OpenPGP, base64.StdEncoding.EncodeToString(line))
		}
		d.Keys = append(d.Keys, keyDocument)
	}
	return d
}

// lenientTimes is a JSON option that decodes every [attest.Time] with [parseLenientTime].
var lenientTimes = json.WithUnmarshalers(json.UnmarshalFromFunc(func(d *jsontext.Decoder, t *attest.Time) error {
	token, err := d.ReadToken()
	if err != nil {
		return err
	}
	*t, err = parseLenientTime(token.String())
	return err
}))

// lenientTimePattern captures the date, the hours and minutes, the seconds, and the offset.
// It accepts a zone name only if the name means UTC, because other names, such as IST,
// stand for several offsets.
var lenientTimePattern = regexp.MustCompile(`(?i)^(\d{4}-\d\d?-\d\d?)` +
	`(?:(?:T|\s+)(\d\d?:\d\d)(?:(:\d\d)(?:[.,]\d+)?)?\s*(?:Z|UTC|GMT|([+-]\d\d(?::?\d\d)?)(?: UTC)?)?)?$`)

// parseLenientTime parses a time in one of the common handwritten forms. As in YAML, a time
// without an offset is in UTC, and a date alone means the start of that day. A fraction of
// a second is dropped.
func parseLenientTime(text string) (attest.Time, error) {
	if m := lenientTimePattern.FindStringSubmatch(strings.TrimSpace(text)); m != nil {
		// Bring an offset such as "", "+02" or "+02:00" into the form "+0200".
		offset := (strings.ReplaceAll(cmp.Or(m[4], "+00"), ":", "") + "00")[:len("+0000")]
		t, err := time.Parse("2006-1-2 15:04:05 -0700", m[1]+" "+cmp.Or(m[2], "00:00")+cmp.Or(m[3], ":00")+" "+offset)
		if err != nil {
			return 0, malformed("time %q does not exist", clip(text))
		}
		if t.Unix() < 0 || t.UTC().Year() > 9999 {
			return 0, malformed("time %q is outside the years 1970 to 9999", clip(text))
		}
		return attest.At(t), nil
	}
	return 0, malformed("time %q is not written like 2027-01-31, 2027-01-31T12:00:00Z or 2027-01-31 14:00 +02:00", clip(text))
}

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

// nodesByPointer maps each value in the converted JSON to the YAML node that it came from.
type nodesByPointer map[jsontext.Pointer]ast.Node

// explain rewrites a JSON decoding error in terms of the YAML that the admin wrote, with
// the line, the column and the setting's name.
func (p nodesByPointer) explain(err error) error {
	e, ok := errors.AsType[*json.SemanticError](err)
	if !ok {
		return malformed("%s", attest.CleanReason(err.Error()))
	}
	at := e.JSONPointer
	member := at.LastToken()
	for list := at; member != "" && strings.Trim(member, "0123456789") == ""; { // for a list item, use the list's name
		list = list.Parent()
		member = list.LastToken()
	}
	for p[at] == nil && at != "" { // an unknown position falls back to its parent's
		at = at.Parent()
	}
	where := position(p[at])
	if member == "" {
		member = "the whole file"
	}
	switch {
	case errors.Is(err, json.ErrUnknownName):
		return malformed("%s: there is no setting %q here", where, clip(member))
	case e.Err != nil:
		return malformed("%s: %s: %s", where, clip(member), strings.TrimPrefix(e.Err.Error(), attest.ErrMalformed.Error()+": "))
	}
	return malformed("%s: %s is %s, must be %s", where, clip(member), describeJSONKind(e.JSONKind), describeGoType(e.GoType))
}

func describeJSONKind(k jsontext.Kind) string {
	switch k {
	case jsontext.KindString:
		return "text"
	case jsontext.KindNumber:
		return "a number"
	case jsontext.KindTrue, jsontext.KindFalse:
		return "true or false"
	case jsontext.KindBeginArray:
		return "a list"
	default:
		return "a group of settings"
	}
}

func describeGoType(t reflect.Type) string {
	if t == nil {
		return "something else"
	}
	if reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
		return "text; if it looks like a number, put it in quotes"
	}
	switch t.Kind() {
	case reflect.String:
		return "text; if it looks like a number, put it in quotes"
	case reflect.Bool:
		return "true or false"
	case reflect.Slice:
		return "a list"
	case reflect.Struct:
		return "a group of settings"
	default:
		return "a whole number, without quotes"
	}
}
