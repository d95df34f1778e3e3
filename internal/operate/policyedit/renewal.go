package policyedit

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
)

// Renewal turns on the protections that a new installation has, and that an older policy
// lacks because it predates them.
type Renewal struct {
	// Known are the policies up to the policy in force. A setting that was on in one of
	// them stays as it is, because the admins have turned it off on purpose.
	Known []*policy.Version
	// KeepRelations and KeepSettle leave a setting alone, because the admin has chosen its value.
	KeepRelations, KeepSettle bool
	// ConfirmFormat asks the admin whether a setting may raise the policy's format, which
	// older programs cannot read. If it is nil, the format stays.
	ConfirmFormat func(ctx context.Context, question string) (bool, error)
	// Warn reports a setting that stays off because of the format.
	Warn func(format string, args ...any)
}

// protection is a setting that a [Renewal] turns on.
type protection struct {
	flag string // of reprosign policy edit
	// switches returns the setting's occurrences in p, by the name of their suite or index.
	switches func(p *policy.Policy) map[string]*bool
}

func settleSwitches(p *policy.Policy) map[string]*bool {
	all := map[string]*bool{}
	for i := range p.Suites {
		all[p.Suites[i].Name] = &p.Suites[i].SettleFromQuorum
	}
	return all
}

func relationsSwitches(p *policy.Policy) map[string]*bool {
	all := map[string]*bool{}
	for _, s := range p.Suites {
		for i := range s.Indexes {
			if x := &s.Indexes[i]; x.Format != policy.IndexRPM { // The signer always compares the entries of rpm packages.
				all[s.Name+"."+x.Name] = &x.Relations
			}
		}
	}
	return all
}

// Change returns the change that r describes.
func (r Renewal) Change(ctx context.Context) Change {
	return func(p *policy.Policy) error {
		// The setting with the later format comes first, so that one confirmation covers both.
		if !r.KeepSettle {
			if err := r.turnOn(ctx, p, protection{"settle-from-quorum", settleSwitches}); err != nil {
				return err
			}
		}
		if r.KeepRelations {
			return nil
		}
		return r.turnOn(ctx, p, protection{"relations", relationsSwitches})
	}
}

// turnOn turns setting on wherever it has never been on. It leaves p unchanged if that
// would raise the format without the admin's consent.
func (r Renewal) turnOn(ctx context.Context, p *policy.Policy, setting protection) (err error) {
	format := p.Format()
	var changed []*bool
	for name, on := range setting.switches(p) {
		wasOn := slices.ContainsFunc(r.Known, func(v *policy.Version) bool {
			earlier := setting.switches(&v.Policy)[name]
			return earlier != nil && *earlier
		})
		if !*on && !wasOn {
			*on = true
			changed = append(changed, on)
		}
	}
	needed := p.Format()
	agreed := needed == format
	if !agreed && r.ConfirmFormat != nil {
		agreed, err = r.ConfirmFormat(ctx, fmt.Sprintf("The protection %s requires policy format %d, at which older programs halt. "+
			"Have all parties, CI jobs and users of reprosign-verify upgraded?", setting.flag, needed))
	}
	if agreed || err != nil {
		return err
	}
	for _, on := range changed {
		*on = false
	}
	r.Warn("the renewal leaves out the protection %[1]s, which requires policy format %[2]d; "+
		"when all parties and verifiers can read that format, pass --%[1]s on", setting.flag, needed)
	return nil
}
