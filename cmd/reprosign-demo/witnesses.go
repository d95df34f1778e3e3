package main

import (
	"context"
	"strings"

	"github.com/reprosign/reprosign/internal/operate/box"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// witnessNames are the witnesses of the log: two others, who run one for it,
// each under a name of its own.
var witnessNames = []string{"lumen", "orchard"}

// witnessKey is what a witness's key is called.
func witnessKey(name string) string { return name + ".witness.example" }

// startWitnesses starts the two witnesses, which know of the log its key and
// nothing else.
func (d *demo) startWitnesses(ctx context.Context) error {
	for _, name := range witnessNames {
		address, err := box.ReserveAddress(ctx)
		if err != nil {
			return err
		}
		s := settings.Witness{
			Name: witnessKey(name), Key: d.workspace.party(name, keyFile), State: d.workspace.party(name, "memory"),
			Logs: []string{d.policy.Log.Key.String()}, Listen: address,
		}
		if s.Metrics, err = box.ReserveAddress(ctx); err != nil {
			return err
		}
		if _, err := d.reprosign(ctx, "witness", "init", "--name", s.Name, "--key", s.Key, "--state", s.State); err != nil {
			return err
		}
		if err := d.serve(ctx, name, cliName+" witness", s.Metrics, s); err != nil {
			return err
		}
		d.witnesses = append(d.witnesses, settings.WitnessAddress{Name: s.Name, URL: "http://" + address})
	}
	d.screen.event("witnesses", "%s watch the public log; nothing is published or signed before both have cosigned it", strings.Join(witnessNames, " and "))
	return nil
}
