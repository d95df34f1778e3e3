package policyedit

import (
	"slices"
	"strings"

	"golang.org/x/net/publicsuffix"

	"github.com/reprosign/reprosign/attest/policy"
)

// OperatorOf returns the usual name of a host's operator in a policy, which is the first label of the
// registered domain: example for log.example.org, and acme for log.acme.co.uk.
func OperatorOf(host string) string {
	domain, err := publicsuffix.EffectiveTLDPlusOne(host)
	if err != nil { // The host has a single label, or is itself a public suffix.
		return SecondLevelLabel(host)
	}
	name, _, _ := strings.Cut(domain, ".")
	return name
}

// SecondLevelLabel returns the second-to-last label of host, or its only label. Policies
// that older versions of reprosign wrote may use it as an operator's name, such as co for
// log.acme.co.uk.
func SecondLevelLabel(host string) string {
	labels := strings.Split(host, ".")
	return labels[max(0, len(labels)-2)]
}

// OperatorIn is like [OperatorOf], but keeps a name that p already uses: it returns the
// [SecondLevelLabel] of host if p gives that name to the operator of a log or witness whose
// host has the same OperatorOf. Under two names, one organization would count as two, and
// its witness as independent of its own log.
func OperatorIn(p *policy.Policy, host string) string {
	domainName := OperatorOf(host)
	secondLevel := SecondLevelLabel(host)
	if p.Log.Operator == secondLevel && OperatorOf(p.Log.Origin) == domainName {
		return secondLevel
	}
	hasSecondLevelName := func(w policy.Witness) bool {
		return w.Operator == secondLevel && OperatorOf(w.Key.Name()) == domainName
	}
	if slices.ContainsFunc(p.Witnesses.Keys, hasSecondLevelName) {
		return secondLevel
	}
	return domainName
}
