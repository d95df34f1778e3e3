package policyedit

import (
	"bytes"
	"cmp"
	_ "embed" // the template
	"fmt"
	"strings"
	"text/template"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
)

//go:embed policy.yaml.tmpl
var templateText string

// Template is a first policy with one suite, as the flags of reprosign policy new describe it.
// Keys that are missing become placeholders in capital letters.
type Template struct {
	// Each party is a verifier key (its public signing key). For all but admins, a comma
	// and an nkey (its public key for the NATS bus) follow.
	Admins, Coordinators, Signers, Publishers, Rebuilders []string

	Log, LogOperator string   // verifier key of the log, and who runs it
	Witnesses        []string // each is KEY,OPERATOR or KEY,OPERATOR,URL
	WitnessQuorum    int      // 0 means a majority

	Suite, Architecture string
	Threshold           int // 0 means a majority
	Backends, Kinds     []string
	Certificate         string // fingerprint
	Insecure            bool
}

// templateData is what the template's text refers to. Its fields hide Template's fields of the same name.
type templateData struct {
	Template

	Issued, Expires                                       attest.Time
	Origin                                                string
	AdminThreshold                                        int
	MinIsolation                                          attest.Isolation
	Witnesses                                             []policy.Witness
	Admins, Coordinators, Signers, Publishers, Rebuilders []party
}

// party is a party's verifier key and public nkey, or placeholders for them.
type party struct{ Name, Key, NATS string }

// YAML returns the policy as commented YAML, issued at now. An error about a field of t
// names the corresponding flag.
func (t Template) YAML(now attest.Time) ([]byte, error) {
	data, err := t.fill(now)
	if err != nil {
		return nil, err
	}
	text, err := template.New("policy").Funcs(template.FuncMap{"join": strings.Join}).Parse(templateText)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = text.Execute(&out, data)
	return out.Bytes(), err
}

func (t Template) fill(now attest.Time) (templateData, error) {
	data := templateData{Template: t, Issued: now, Expires: now.Add(Validity), MinIsolation: attest.IsolationUID}
	data.Certificate = cmp.Or(strings.ToUpper(strings.ReplaceAll(t.Certificate, " ", "")), "FINGERPRINT") // gpg shows it in groups
	if t.Insecure {
		data.MinIsolation = attest.IsolationNone
	}
	data.Log = "LOG-KEY"
	data.Origin = "LOG-ORIGIN"
	if t.Log != "" {
		key, err := attest.ParseVerifierKey(t.Log)
		if err != nil {
			return data, failure.Usagef("--log: %w", err)
		}
		data.Log = key.String()
		data.Origin = key.Name()
	}
	witnesses, err := ParseWitnesses(t.Witnesses, t.WitnessQuorum)
	if err != nil {
		return data, err
	}
	data.Witnesses = witnesses.Keys
	if len(data.Witnesses) > 0 && t.LogOperator == "" {
		return data, failure.Usagef("--witness requires --log-operator, which shows which witnesses are independent of the log")
	}
	for _, role := range []struct {
		name         string
		given        []string
		placeholders int
		into         *[]party
	}{
		{"admin", t.Admins, 2, &data.Admins},
		{"coordinator", t.Coordinators, 1, &data.Coordinators},
		{"signer", t.Signers, 1, &data.Signers},
		{"publisher", t.Publishers, 1, &data.Publishers},
		{"rebuilder", t.Rebuilders, 3, &data.Rebuilders},
	} {
		for _, s := range orPlaceholders(role.given, strings.ToUpper(role.name), role.placeholders) {
			p, err := parseParty(role.name, s)
			if err != nil {
				return data, err
			}
			*role.into = append(*role.into, p)
		}
	}
	data.AdminThreshold = majority(len(data.Admins))
	data.WitnessQuorum = cmp.Or(t.WitnessQuorum, majority(len(data.Witnesses)))
	data.Threshold = cmp.Or(t.Threshold, majority(len(data.Rebuilders)))
	return data, nil
}

// orPlaceholders returns given or, if that is empty, n placeholders that begin with word.
func orPlaceholders(given []string, word string, n int) []string {
	if len(given) > 0 {
		return given
	}
	for i := range n {
		given = append(given, fmt.Sprintf("%s-%d-KEY,%[1]s-%[2]d-NKEY", word, i+1))
	}
	return given
}

// parseParty reads a verifier key, or a placeholder, and the nkey after the comma.
func parseParty(role, s string) (party, error) {
	key, nats, _ := strings.Cut(s, ",")
	p := party{Name: strings.ToLower(strings.TrimSuffix(key, "-KEY")), Key: key}
	// A verifier key has the form NAME+ID+KEY, and a placeholder ends in -KEY.
	if strings.Contains(key, "+") {
		k, err := attest.ParseVerifierKey(key)
		if err != nil {
			return p, failure.Usagef("--%s: %w", role, err)
		}
		p.Name = k.Name()
	} else if !strings.HasSuffix(key, "-KEY") {
		return p, failure.Usagef("--%s: %q is not a verifier key, as reprosign keygen prints it", role, key)
	}
	p.NATS = cmp.Or(nats, strings.ToUpper(p.Name)+"-NKEY")
	return p, nil
}

// ParseWitnesses reads the values of the flag --witness: KEY,OPERATOR or KEY,OPERATOR,URL.
func ParseWitnesses(list []string, quorum int) (policy.Witnesses, error) {
	w := policy.Witnesses{Quorum: quorum}
	for _, s := range list {
		text, operator, ok := strings.Cut(s, ",")
		key, err := attest.ParseVerifierKey(text)
		switch {
		case err != nil:
			return w, failure.Usagef("--witness: %w", err)
		case !key.Algorithm().Cosigns():
			return w, failure.Usagef("--witness: %s is %v, not a witness's key", key.Name(), key.Algorithm())
		case !ok:
			return w, failure.Usagef("--witness: %s: name its operator after a comma", key.Name())
		}
		operator, url, _ := strings.Cut(operator, ",")
		// Witnesses publish either their prefix or the whole URL of the request.
		url = strings.TrimSuffix(strings.TrimSuffix(url, "/"), "/add-checkpoint")
		w.Keys = append(w.Keys, policy.Witness{Key: key, Operator: operator, URL: url})
	}
	return w, nil
}
