package setup

import (
	"bytes"
	"context"
	"os"

	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// publisherSettings is the name of a publisher's settings file if [commandSettings] already
// belongs to another publisher or to a rebuilder's admin.
const publisherSettings = "publisher.toml"

// planPublisher plans a publisher's keys and settings. The paths in the settings are
// relative, so that a CI job can unpack the directory anywhere.
//
// The settings omit the dashboard's URL, because some commands would then query the
// dashboard instead of the bus. The bus may be all that a CI job can reach, and it outlasts
// any one coordinator.
func planPublisher(_ context.Context, g joiner) (rolePlan, error) {
	// AnswersFile marks a directory that reprosign init has set up.
	if osfile.NameExists(g.Public(AnswersFile)) {
		return rolePlan{}, failure.Advise(failure.Usagef("%s contains a full installation, which has a publisher", g.Public("")), "choose another directory with --dir")
	}
	name := g.options.Name
	key := g.Private(publisherName, "publisher.pem")
	heldByAgent, err := agentKey("--key", g.options.Key, key)
	if err != nil {
		return rolePlan{}, err
	}
	s := g.completeCLI(settings.CLI{Name: name, Key: key}, publisherName, g.invitation.Bus, g.caFile())
	for _, path := range pathFields(&s) {
		*path = g.relative(*path)
	}
	p := g.cliPart(s, publisherName)
	existing, err := g.readExisting([]string{commandSettings})
	if err != nil {
		return rolePlan{}, err
	}
	// Do not take over the settings of another publisher, or of a rebuilder's admin.
	if len(existing) > 0 && (existing[0].get("name") != name || existing[0].get("role") == rebuilderName) {
		p.file = g.Public(publisherSettings)
	}
	return rolePlan{
		Plan: Plan{Files: []File{
			keyFile(key, "your publisher key, which signs requests", heldByAgent),
			{g.Private(publisherName, seedFile), "key of the publisher for the bus", private, newSeed},
			{p.file, "your configuration for the reprosign command", public, p.encode},
		}},
		settings: p.file,
		request: func() (policydiff.JoinRequest, error) {
			keys := publicKeyReader{place: g.Place}
			r := policydiff.JoinRequest{Key: keys.key(publisherName, "publisher.pem", name), NATS: keys.seed(publisherName)}
			return r, keys.err
		},
		update: g.updatePinnedPolicy,
	}, nil
}

// updatePinnedPolicy returns the invitation's policy (g.trusted) as the new content of the
// file with the pinned policy, which this machine has trusted so far. It does so only if
// the invitation's policy is newer and follows from the pinned one, and the user has not
// replaced the file. Services fetch new policies by themselves, but a publisher's
// verifications depend on this file: they take the insecure flag and the stolen keys from
// it.
func (g joiner) updatePinnedPolicy(context.Context) ([]fileContent, error) {
	pinned, err := config.LoadPolicy(g.Public(policyFile))
	if err != nil || pinned.Newest().Serial >= g.trusted.Serial {
		return nil, err
	}
	// Replace only a file that contains the bare policy. A trust file that the user has put
	// there may contain more, such as the witnesses whose cosignatures count.
	current := pinned.Newest()
	barePolicy, _ := encodePolicy(current.Envelope) // it was just decoded
	text, err := os.ReadFile(g.Public(policyFile))
	if err != nil {
		return nil, err
	}
	if bytes.Equal(text, barePolicy) && pinned.Add(g.invitation.Policy) == nil {
		data, err := encodePolicy(g.invitation.Policy)
		return []fileContent{{Path: g.Public(policyFile), Data: data, Mode: public}}, err
	}
	g.installer.Warn("you still trust policy %d, which the invitation cannot replace; copy the admins' newest trust.json to %s", current.Serial, g.Public(policyFile))
	return nil, nil
}
