package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// checkRequired returns an error if settings that the coordinator needs are missing.
func checkRequired(s settings.Coordinator) error {
	required := []daemon.Required{
		{Setting: "name", Value: s.Name, What: "the coordinator's opening key in the policy"},
		{Setting: "policy", Value: s.Policy, What: "the file with the pinned, signed policy"},
		{Setting: "opening_key", Value: s.OpeningKey, What: "the file with the opening key"},
		// One of log_key and next_log_key is enough.
		{Setting: "log_key", Value: s.LogKey + s.NextLogKey, What: "the file with the log's checkpoint key"},
		{Setting: "nats.seed", Value: s.NATS.Seed, What: "the file with the nkey seed"},
	}
	if s.Database.DSN == "" || s.NATS.URL == "" {
		required = append(required, daemon.Required{Setting: "state", Value: s.State, What: "the directory for a private database and bus; without it, set database.dsn and nats.url"})
	}
	return daemon.CheckRequired(required...)
}

// check implements the check command, which reports to c whether a coordinator could start
// with the settings s.
func check(ctx context.Context, c *daemon.Checkup, s settings.Coordinator) {
	if !c.Report("settings", "complete", checkRequired(s)) {
		return
	}
	trust := c.Policy(s.Policy, func(trust *policy.Chain) error { return recallPoliciesForCheck(ctx, s, trust) })
	if trust != nil {
		newest := trust.Newest()
		c.Key("opening key", s.OpeningKey, s.Name, newest.CoordinatorKey)
		_, err := logKey(s, newest.Log.Key)
		c.Report("log key", newest.Log.Origin, err)
		checkWitnesses(c, s, newest)
	}
	if s.State != "" {
		c.Directory("state", s.State)
	}
	checkDatabase(ctx, c, s)
	switch {
	case s.NATS.URL != "":
		c.Bus(ctx, bus.RoleCoordinator, s.Name, s.NATS.Bus)
	case trust != nil:
		_, err := bus.ServerConfig(&trust.Newest().Policy, bus.ServerOptions{Listen: s.NATS.Listen, StoreDir: filepath.Join(s.State, "nats")})
		c.Report("message bus", "private, will listen on "+s.NATS.Listen, err)
	}
}

// checkWitnesses reports each witness of the policy to c, with an error if neither the
// settings nor the policy has its URL.
func checkWitnesses(c *daemon.Checkup, s settings.Coordinator, version *policy.Version) {
	for _, k := range version.Witnesses.Keys {
		url := k.URL
		if i := slices.IndexFunc(s.Witnesses, func(at settings.WitnessAddress) bool { return at.Name == k.Key.Name() }); i >= 0 {
			url = s.Witnesses[i].URL
		}
		var err error
		if url == "" {
			err = fmt.Errorf("its address is missing from the configuration; add it as a table [[witnesses]], or as its url in the policy")
		}
		c.Report("witness "+k.Key.Name(), url, err)
	}
}

// checkDatabase checks the database, and also the settings for anchoring and webhooks,
// which depend on it.
func checkDatabase(ctx context.Context, c *daemon.Checkup, s settings.Coordinator) {
	// openAnchor and openWebhooks require a [daemon.Program], but nothing is run or
	// served.
	p, err := daemon.New(settings.Log{Format: "text", Level: "error"}, "")
	if err != nil {
		c.Report("log", "", err)
		return
	}
	// w stays nil for a private database, which is not started for a check.
	var w *store.Writer
	if s.Database.DSN == "" {
		c.Report("database", "private, will be started with the coordinator", postgres.CheckPrograms(ctx))
	} else {
		checkCtx, cancel := context.WithTimeout(ctx, daemon.CheckTime)
		defer cancel()
		w, err = store.OpenWriter(checkCtx, s.Database.DSN, p.Log)
		if err == nil {
			defer w.Close()
			err = w.CheckSchema(checkCtx)
		}
		c.Report("database", "its schema is up to date", err)
	}
	if s.Anchor != (settings.Anchor{}) {
		_, err = openAnchor(s.Anchor, w, p)
		c.Report("anchor", s.Anchor.URL+s.Anchor.Root, err)
	}
	if len(s.Webhooks) > 0 {
		_, err = openWebhooks(s, w, p)
		c.Report("webhooks", fmt.Sprintf("%d configured", len(s.Webhooks)), err)
	}
}
