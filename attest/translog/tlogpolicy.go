package translog

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// Limits of tlog-policy files.
const (
	// MaxTLogPolicy is the size limit of a tlog-policy file in bytes.
	MaxTLogPolicy = 64 << 10
	// MaxLogs is the largest number of logs in a file.
	MaxLogs = 32
)

// noQuorum is the quorum name that requires no witnesses. No witness or group may have this
// name.
const noQuorum = "none"

// TLogPolicy is a C2SP tlog-policy file, which lists the logs and witnesses to trust.
// Third-party programs use such files; reprosign has its own policy and trust files. The
// file format allows nested groups of witnesses, but this type supports only a single
// group: k out of n witnesses.
//
// For example, with an optional URL after each key:
//
//	log KEY
//	witness alpha KEY
//	witness beta KEY
//	group both all alpha beta
//	quorum both
type TLogPolicy struct {
	Logs      []TLogPolicyKey
	Witnesses []TLogPolicyKey
	Quorum    int // number of witnesses that must cosign; can be 0
}

// TLogPolicyKey is a log or a witness in a tlog-policy.
type TLogPolicyKey struct {
	Key attest.VerifierKey
	URL string // empty if the file gives none
}

// Set returns the keys of the policy's witnesses, with their quorum.
func (p TLogPolicy) Set() Witnesses {
	w := Witnesses{Quorum: p.Quorum}
	for _, k := range p.Witnesses {
		w.Keys = append(w.Keys, k.Key)
	}
	return w
}

// quorumName returns the name that [TLogPolicy.Marshal] gives to the group of witnesses,
// such as "2-of-3".
func (p TLogPolicy) quorumName() string { return fmt.Sprintf("%d-of-%d", p.Quorum, len(p.Witnesses)) }

func (p TLogPolicy) check() error {
	if len(p.Logs) > MaxLogs {
		return malformed("%d logs, at most %d allowed", len(p.Logs), MaxLogs)
	}
	seen := map[attest.Digest]bool{}
	for _, k := range slices.Concat(p.Logs, p.Witnesses) {
		if seen[k.Key.Fingerprint()] {
			return malformed("key of %q is listed twice", k.Key.Name())
		}
		seen[k.Key.Fingerprint()] = true
		if strings.ContainsFunc(k.URL, func(r rune) bool { return r <= ' ' || r > '~' }) {
			return malformed("URL %.80q", k.URL)
		}
	}
	for _, k := range p.Logs {
		if k.Key.Algorithm() != attest.Ed25519 {
			return malformed("log key of %q is %v, must be %v", k.Key.Name(), k.Key.Algorithm(), attest.Ed25519)
		}
	}
	for _, k := range p.Witnesses {
		if name := k.Key.Name(); name == noQuorum || name == p.quorumName() {
			return malformed("witness %q has a name with another meaning here", name)
		}
	}
	return p.Set().Check()
}

// Marshal returns the text form. Each witness is named like its key.
func (p TLogPolicy) Marshal() ([]byte, error) {
	if err := p.check(); err != nil {
		return nil, fmt.Errorf("writing tlog-policy: %w", err)
	}
	var b bytes.Buffer
	line := func(items ...string) { fmt.Fprintln(&b, strings.TrimSuffix(strings.Join(items, " "), " ")) }
	for _, k := range p.Logs {
		line("log", k.Key.String(), k.URL)
	}
	members := make([]string, len(p.Witnesses))
	for i, k := range p.Witnesses {
		line("witness", k.Key.Name(), k.Key.String(), k.URL)
		members[i] = k.Key.Name()
	}
	if p.Quorum == 0 {
		line("quorum", noQuorum)
		return b.Bytes(), nil
	}
	line(append([]string{"group", p.quorumName(), strconv.Itoa(p.Quorum)}, members...)...)
	line("quorum", p.quorumName())
	return b.Bytes(), nil
}

// ParseTLogPolicy parses the text form. The result has the witnesses that the quorum line
// names, or all witnesses if the quorum is "none". A group that contains a group is an
// error.
func ParseTLogPolicy(data []byte) (TLogPolicy, error) {
	if len(data) > MaxTLogPolicy {
		return TLogPolicy{}, malformed("tlog-policy of %d bytes, at most %d allowed", len(data), MaxTLogPolicy)
	}
	r := tlogPolicyReader{keysByName: map[string][]TLogPolicyKey{}, thresholds: map[string]int{}, isInGroup: map[string]bool{}}
	for i, line := range strings.Split(string(data), "\n") {
		if err := r.parseLine(line); err != nil {
			return TLogPolicy{}, fmt.Errorf("parsing tlog-policy: line %d: %w", i+1, err)
		}
	}
	if !r.hasQuorumLine {
		return TLogPolicy{}, malformed("parsing tlog-policy: no quorum line")
	}
	// Check all witnesses, including those outside the quorum, and then the result itself.
	for _, p := range []TLogPolicy{{Logs: r.Logs, Witnesses: r.allWitnesses}, r.TLogPolicy} {
		if err := p.check(); err != nil {
			return TLogPolicy{}, fmt.Errorf("parsing tlog-policy: %w", err)
		}
	}
	return r.TLogPolicy, nil
}

// tlogPolicyReader is the parser's state: the definitions from the lines read so far.
type tlogPolicyReader struct {
	TLogPolicy

	allWitnesses  []TLogPolicyKey            // every witness
	keysByName    map[string][]TLogPolicyKey // witnesses by name, and the members of groups
	thresholds    map[string]int             // how many members of each group must cosign
	isInGroup     map[string]bool            // names that already belong to a group
	hasQuorumLine bool                       // the quorum line has been read
}

func (r *tlogPolicyReader) parseLine(line string) error {
	for i := range len(line) {
		if c := line[i]; c < ' ' && c != '\t' || c == 0x7f {
			return malformed("control character %#02x", c)
		}
	}
	items := strings.FieldsFunc(line, func(c rune) bool { return c == ' ' || c == '\t' })
	if len(items) == 0 || strings.HasPrefix(line, "#") {
		return nil
	}
	switch word, args := items[0], items[1:]; {
	case word == "log" && (len(args) == 1 || len(args) == 2):
		return r.appendKey(&r.Logs, args)
	case word == "witness" && (len(args) == 2 || len(args) == 3):
		if err := r.checkNameIsFree(args[0]); err != nil {
			return err
		}
		if err := r.appendKey(&r.allWitnesses, args[1:]); err != nil {
			return err
		}
		r.keysByName[args[0]] = r.allWitnesses[len(r.allWitnesses)-1:]
		return nil
	case word == "group" && len(args) >= 3:
		return r.parseGroup(args[0], args[1], args[2:])
	case word == "quorum" && len(args) == 1:
		return r.parseQuorum(args[0])
	}
	return malformed("not a complete log, witness, group or quorum line")
}

// checkNameIsFree returns an error if name is reserved or already defined.
func (r *tlogPolicyReader) checkNameIsFree(name string) error {
	if r.keysByName[name] != nil || name == noQuorum {
		return malformed("name %.80q is taken", name)
	}
	return nil
}

// appendKey parses args, a verifier key and an optional URL, and appends the result to
// list.
func (r *tlogPolicyReader) appendKey(list *[]TLogPolicyKey, args []string) error {
	k, err := attest.ParseVerifierKey(args[0])
	if err != nil {
		return err
	}
	out := TLogPolicyKey{Key: k}
	if len(args) == 2 {
		out.URL = args[1]
	}
	*list = append(*list, out)
	return nil
}

// parseGroup defines the group called name. threshold is "any", "all" or a number.
func (r *tlogPolicyReader) parseGroup(name, threshold string, members []string) error {
	if err := r.checkNameIsFree(name); err != nil {
		return err
	}
	var keys []TLogPolicyKey
	for _, m := range members {
		switch {
		case r.thresholds[m] != 0:
			return malformed("group %.80q contains a group, which is not supported", name)
		case r.keysByName[m] == nil:
			return malformed("group %.80q contains %.80q, which no line above defines", name, m)
		case r.isInGroup[m]:
			return malformed("%.80q is a member twice", m)
		}
		r.isInGroup[m] = true
		keys = append(keys, r.keysByName[m]...)
	}
	needed := 1
	switch threshold {
	case "any":
	case "all":
		needed = len(keys)
	default:
		var err error
		needed, err = strconv.Atoi(threshold)
		if err != nil || needed < 1 || needed > len(keys) || strconv.Itoa(needed) != threshold {
			return malformed("threshold %.20q of group %.80q", threshold, name)
		}
	}
	r.keysByName[name], r.thresholds[name] = keys, needed
	return nil
}

func (r *tlogPolicyReader) parseQuorum(name string) error {
	if r.hasQuorumLine {
		return malformed("a second quorum")
	}
	r.hasQuorumLine = true
	if name == noQuorum {
		r.Witnesses = r.allWitnesses
		return nil
	}
	if r.keysByName[name] == nil {
		return malformed("quorum %.80q, which no line above defines", name)
	}
	// The quorum may name a single witness, which has no threshold.
	r.Witnesses, r.Quorum = r.keysByName[name], max(1, r.thresholds[name])
	return nil
}
